package eval

import (
	"cmp"
	"crypto/sha256"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"go.starlark.net/starlark"
	"go.starlark.net/syntax"

	"orch/builtins"
	"orch/engine/api"
)

// Coverage records which lines of strategies ran, in the top-level functions that
// they call. As Starlark has no hook for executed statements, modules are compiled
// with a call of a hidden builtin before each statement. Safe for concurrent use.
type Coverage struct {
	mu    sync.Mutex
	files map[coverKey]*coveredFile
	names map[coverKey]string
}

// coverKey identifies a module by id and text, as several folders may have modules
// of the same id.
type coverKey struct {
	id   string
	text [sha256.Size]byte
}

type coveredFile struct {
	lines []string
	stmts []*coveredStmt
}

// coveredStmt is a statement of a function; for an if, for or def, only its head.
type coveredStmt struct {
	from, to int32 // lines
	fn       int   // index of its top-level function
	reached  atomic.Bool
}

// CoveredFile is the coverage of one module's strategies.
type CoveredFile struct {
	File    string        `json:"file"`
	Lines   int           `json:"lines"`
	Reached int           `json:"reached"`
	Percent float64       `json:"percent"`
	Missed  []MissedLines `json:"missed"`
}

// MissedLines are lines that nothing reached.
type MissedLines struct {
	From int      `json:"from"`
	To   int      `json:"to"`
	Text []string `json:"text"`
}

// CoveredSource is the text of a module with the lines that count.
type CoveredSource struct {
	File    string       `json:"file"`
	Lines   int          `json:"lines"` // that count
	Reached int          `json:"reached"`
	Source  []SourceLine `json:"source"`
}

// SourceLine is a line of a module.
type SourceLine struct {
	Text    string `json:"text"`
	Counts  bool   `json:"counts,omitempty"` // part of a statement in a function that was called
	Reached bool   `json:"reached,omitempty"`
}

// Locate sets the folder of a bundle's files, for the paths in reports. dir ends in
// a slash unless it is empty.
func (c *Coverage) Locate(dir string, b *api.Bundle) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, f := range b.GetFiles() {
		if pkg, _ := splitID(f.Path); pkg == "" {
			if c.names == nil {
				c.names = map[coverKey]string{}
			}
			c.names[keyOf(f.Path, f.Content)] = dir + f.Path
		}
	}
}

func keyOf(id string, text []byte) coverKey { return coverKey{id, sha256.Sum256(text)} }

// Files returns the coverage of all modules, sorted by file.
func (c *Coverage) Files() []CoveredFile {
	all := []CoveredFile{}
	c.each(func(name string, f *coveredFile) {
		out := f.report()
		out.File = name
		all = append(all, out)
	})
	slices.SortFunc(all, func(a, b CoveredFile) int { return strings.Compare(a.File, b.File) })
	return all
}

// Sources returns the same modules with their texts.
func (c *Coverage) Sources() []CoveredSource {
	all := []CoveredSource{}
	c.each(func(name string, f *coveredFile) {
		lines, report := f.reached(), f.report()
		out := CoveredSource{File: name, Lines: report.Lines, Reached: report.Reached}
		for i, text := range f.lines {
			reached, counts := lines[i+1]
			out.Source = append(out.Source, SourceLine{text, counts, reached})
		}
		all = append(all, out)
	})
	slices.SortFunc(all, func(a, b CoveredSource) int { return strings.Compare(a.File, b.File) })
	return all
}

// each visits the modules that have lines which count, without tests.
func (c *Coverage) each(visit func(name string, f *coveredFile)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key, f := range c.files {
		if !strings.HasSuffix(key.id, "_test.star") && len(f.reached()) > 0 {
			visit(cmp.Or(c.names[key], key.id), f)
		}
	}
}

// Percent returns the percentage of all lines that ran, or 0 if there are no lines.
func Percent(files []CoveredFile) float64 {
	lines, reached := 0, 0
	for _, f := range files {
		lines += f.Lines
		reached += f.Reached
	}
	return percent(reached, lines)
}

func percent(reached, lines int) float64 {
	if lines == 0 {
		return 0
	}
	return 100 * float64(reached) / float64(lines)
}

// reached returns the lines, from 1, of the functions that were called. A line counts
// as reached if all of its statements were.
func (f *coveredFile) reached() map[int]bool {
	ran := map[int]bool{}
	for _, s := range f.stmts {
		ran[s.fn] = ran[s.fn] || s.reached.Load()
	}
	lines := map[int]bool{}
	for _, s := range f.stmts {
		if !ran[s.fn] {
			continue
		}
		for line := int(s.from); line <= int(s.to); line++ {
			othersReached, isShared := lines[line]
			if !isShared || othersReached {
				lines[line] = s.reached.Load()
			}
		}
	}
	return lines
}

// report summarizes the lines of the functions that were called.
func (f *coveredFile) report() CoveredFile {
	lines := f.reached()
	out := CoveredFile{Lines: len(lines), Missed: []MissedLines{}}
	inMissedRange := false
	for _, l := range slices.Sorted(maps.Keys(lines)) {
		switch {
		case lines[l]:
			out.Reached++
			inMissedRange = false
		case inMissedRange: // the range includes comments in between
			out.Missed[len(out.Missed)-1].To = l
		default:
			out.Missed = append(out.Missed, MissedLines{From: l, To: l})
			inMissedRange = true
		}
	}
	for i, m := range out.Missed {
		out.Missed[i].Text = f.lines[m.From-1 : min(m.To, len(f.lines))]
	}
	out.Percent = percent(out.Reached, out.Lines)
	return out
}

// counting marks the threads whose statements count: those that call a strategy,
// after the evaluation of its module.
const counting = "orch.counting"

// hit is the name of the hidden builtin, which no module can write.
const hit = "hit a statement"

// program returns a compiled module and its predeclared environment.
func (e *evaluation) program(id string, text []byte) (*starlark.Program, starlark.StringDict, error) {
	if e.options.cover != nil {
		return e.options.cover.compile(id, text, id == e.root)
	}
	p, err := compile(e.options, id, text, id == e.root)
	return p, builtins.Predeclared(), err
}

// compile returns a module's program with counted statements, never from the cache.
func (c *Coverage) compile(id string, text []byte, root bool) (*starlark.Program, starlark.StringDict, error) {
	f, err := parse(id, text)
	if err != nil {
		return nil, nil, err
	}
	if err := checkParams(f, root); err != nil {
		return nil, nil, err
	}
	counted := c.file(id, text, f)
	known := maps.Clone(builtins.Predeclared())
	known[hit] = starlark.NewBuiltin(hit, func(
		t *starlark.Thread, _ *starlark.Builtin, args starlark.Tuple, _ []starlark.Tuple,
	) (starlark.Value, error) {
		if t.Local(counting) != nil {
			n, err := starlark.AsInt32(args[0])
			if err != nil {
				return nil, err
			}
			counted.stmts[n].reached.Store(true)
		}
		return starlark.None, nil
	})
	p, err := starlark.FileProgram(f, known.Has)
	return p, known, err
}

// file inserts the calls into a module's syntax tree. A module that is evaluated
// again keeps its statements and their counts.
func (c *Coverage) file(id string, text []byte, f *syntax.File) *coveredFile {
	out := &coveredFile{lines: strings.Split(string(textOf(text)), "\n")}
	for n, s := range f.Stmts {
		if def, ok := s.(*syntax.DefStmt); ok {
			def.Body = out.body(n, def.Body)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	key := keyOf(id, text)
	if known := c.files[key]; known != nil {
		return known
	}
	if c.files == nil {
		c.files = map[coverKey]*coveredFile{}
	}
	c.files[key] = out
	return out
}

// body inserts calls into the body of a function, after its docstring.
func (f *coveredFile) body(fn int, stmts []syntax.Stmt) []syntax.Stmt {
	if isDocstring(stmts[0]) {
		return append([]syntax.Stmt{stmts[0]}, f.block(fn, stmts[1:])...)
	}
	return f.block(fn, stmts)
}

// block inserts a call before each statement of a block and those within it.
func (f *coveredFile) block(fn int, stmts []syntax.Stmt) []syntax.Stmt {
	var all []syntax.Stmt
	for _, s := range stmts {
		from, to := s.Span()
		n := len(f.stmts)
		counted := &coveredStmt{from: from.Line, fn: fn}
		f.stmts = append(f.stmts, counted)
		switch s := s.(type) {
		case *syntax.IfStmt:
			to = syntax.End(s.Cond)
			s.True, s.False = f.block(fn, s.True), f.block(fn, s.False)
		case *syntax.ForStmt:
			to = syntax.End(s.X)
			s.Body = f.block(fn, s.Body)
		case *syntax.WhileStmt:
			to = syntax.End(s.Cond)
			s.Body = f.block(fn, s.Body)
		case *syntax.DefStmt:
			to = s.Rparen
			s.Body = f.body(fn, s.Body)
		}
		counted.to = to.Line
		number := &syntax.Literal{Token: syntax.INT, TokenPos: from, Raw: "0", Value: int64(n)}
		call := &syntax.CallExpr{
			Fn: &syntax.Ident{NamePos: from, Name: hit}, Lparen: from, Args: []syntax.Expr{number}, Rparen: from,
		}
		all = append(all, &syntax.ExprStmt{X: call}, s)
	}
	return all
}
