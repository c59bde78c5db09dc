package eval

import (
	"maps"
	"slices"
	"strings"

	"go.starlark.net/resolve"
	"go.starlark.net/starlark"
	"go.starlark.net/syntax"

	"orch/builtins"
)

// typedText has all statements of a session, to make a playbook of them.
type typedText struct {
	playbook string // the text that the session started with
	chunks   []typedChunk
}

// typedChunk is what was evaluated at once.
type typedChunk struct {
	text string // whole lines
	ok   bool   // it had no errors so far
}

// lines returns how many lines were typed.
func (t *typedText) lines() int { return strings.Count(t.all(), "\n") }

// all returns all that was typed.
func (t *typedText) all() string {
	var b strings.Builder
	for _, c := range t.chunks {
		b.WriteString(c.text)
	}
	return b.String()
}

// playbookText returns a playbook that declares the same as the session. Only the last
// stack() remains, as a playbook has one. Where typed statements assign a name again,
// which a playbook can't do outside of functions, they are in a function.
func (t *typedText) playbookText() string {
	parts := []string{t.playbook}
	for _, c := range t.chunks {
		if !c.ok {
			c.text = strings.Repeat("\n", strings.Count(c.text, "\n")) // so that lines keep their numbers
		}
		parts = append(parts, c.text)
	}
	lastWithStack := 0
	for i, part := range parts {
		if len(callsOf(part, "stack")) > 0 {
			lastWithStack = i
		}
	}
	for i, part := range parts {
		removed := []string{"plan", "help"} // only sessions have these
		if i < lastWithStack {
			removed = append(removed, "stack")
		}
		parts[i] = without(part, callsOf(part, removed...))
	}
	playbook := parts[0]
	if playbook != "" && !strings.HasSuffix(playbook, "\n") {
		playbook += "\n"
	}
	typed := strings.Join(parts[1:], "")
	if reassigns(playbook + typed) {
		return playbook + inFunction(playbook, typed)
	}
	return playbook + typed
}

// reassigns reports whether a text isn't valid as a file, since it assigns a name twice.
func reassigns(text string) bool {
	f, err := fileOptions.Parse("", text, 0)
	return err == nil && resolve.File(f, builtins.Predeclared().Has, starlark.Universe.Has) != nil
}

// inFunction returns typed statements as a function and its call. Names that they
// assign are parameters, so that they have their earlier values first.
func inFunction(before, typed string) string {
	f, err := sessionDialect.Parse("", typed, 0)
	if err != nil {
		return typed // the evaluation will report it
	}
	var loads strings.Builder
	var cut []span
	lines := splitLines(typed)
	assigned := map[string]bool{}
	starts := map[int32]bool{} // lines on which a statement or an else starts
	for _, stmt := range f.Stmts {
		if load, ok := stmt.(*syntax.LoadStmt); ok {
			s := spanIn(lines, load)
			s.to++ // its end is the closing parenthesis
			loads.WriteString(strings.Join(strings.Fields(typed[s.from:s.to]), " ") + "\n")
			cut = append(cut, s)
			starts[load.Load.Line] = true // None remains there
			continue
		}
		syntax.Walk(stmt, func(n syntax.Node) bool {
			switch n := n.(type) {
			case *syntax.AssignStmt:
				addAssignedNames(n.LHS, assigned)
			case *syntax.ForStmt:
				addAssignedNames(n.Vars, assigned)
			case *syntax.DefStmt:
				assigned[n.Name.Name] = true
			case *syntax.IfStmt:
				if len(n.False) > 0 {
					starts[n.ElsePos.Line] = true
				}
			}
			if s, ok := n.(syntax.Stmt); ok {
				start, _ := s.Span()
				starts[start.Line] = true
			}
			return true
		})
	}
	known := globalsOf(before + "\n" + loads.String())
	var params []string
	for _, name := range slices.Sorted(maps.Keys(assigned)) {
		if known[name] || builtins.Predeclared().Has(name) || starlark.Universe.Has(name) {
			params = append(params, name+" = "+name)
		}
	}
	var b strings.Builder
	b.WriteString(loads.String() + "def typed_statements(" + strings.Join(params, ", ") + "):\n    pass\n")
	for i, line := range strings.SplitAfter(without(typed, cut), "\n") {
		if starts[int32(i+1)] { // indenting other lines would change strings that span lines
			b.WriteString("    ")
		}
		b.WriteString(line)
	}
	return b.String() + "\ntyped_statements()\n"
}

// addAssignedNames adds the names that an assignment to e sets.
func addAssignedNames(e syntax.Expr, to map[string]bool) {
	switch e := e.(type) {
	case *syntax.Ident:
		to[e.Name] = true
	case *syntax.ParenExpr:
		addAssignedNames(e.X, to)
	case *syntax.TupleExpr:
		for _, x := range e.List {
			addAssignedNames(x, to)
		}
	case *syntax.ListExpr:
		for _, x := range e.List {
			addAssignedNames(x, to)
		}
	}
}

// globalsOf returns the names that a file declares or loads.
func globalsOf(text string) map[string]bool {
	all := map[string]bool{}
	f, err := fileOptions.Parse("", text, 0)
	if err != nil {
		return all
	}
	for _, stmt := range f.Stmts {
		syntax.Walk(stmt, func(n syntax.Node) bool {
			switch n := n.(type) {
			case *syntax.LoadStmt:
				for _, to := range n.To {
					all[to.Name] = true
				}
			case *syntax.AssignStmt:
				addAssignedNames(n.LHS, all)
			case *syntax.ForStmt:
				addAssignedNames(n.Vars, all)
			case *syntax.DefStmt:
				all[n.Name.Name] = true
				return false
			}
			return true
		})
	}
	return all
}

// span is a part of a text, in bytes.
type span struct{ from, to int }

// callsOf returns the calls of functions in a text, by their names.
func callsOf(text string, functions ...string) []span {
	f, err := sessionDialect.Parse("", text, 0)
	if err != nil {
		return nil
	}
	lines := splitLines(text)
	var all []span
	syntax.Walk(f, func(n syntax.Node) bool {
		if call := callOf(n, functions...); call != nil {
			all = append(all, spanIn(lines, call))
			return false
		}
		return true
	})
	return all
}

// without returns a text with None instead of some parts, and as many lines.
func without(text string, parts []span) string {
	for _, s := range slices.Backward(parts) {
		text = text[:s.from] + "None" + strings.Repeat("\n", strings.Count(text[s.from:s.to], "\n")) + text[s.to:]
	}
	return text
}

// splitLines returns the lines of a text with their ends.
func splitLines(text string) []string { return strings.SplitAfter(text, "\n") }

func spanIn(lines []string, n syntax.Node) span {
	start, end := n.Span()
	return span{offsetOf(lines, start), offsetOf(lines, end)}
}

// offsetOf returns the byte at a position, whose columns are characters.
func offsetOf(lines []string, pos syntax.Position) int {
	at := 0
	for _, line := range lines[:min(int(pos.Line)-1, len(lines))] {
		at += len(line)
	}
	if int(pos.Line) > len(lines) {
		return at
	}
	runes := []rune(lines[pos.Line-1])
	return at + len(string(runes[:min(int(pos.Col)-1, len(runes))]))
}
