package eval

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.starlark.net/resolve"
	"go.starlark.net/starlark"
	"go.starlark.net/syntax"

	"orch/builtins"
	"orch/internal/lazyregexp"
)

// Diagnostic is an error or a warning about a place in a playbook.
type Diagnostic struct {
	Severity string  `json:"severity"` // error | warning
	File     string  `json:"file,omitempty"`
	Line     int     `json:"line,omitempty"` // from 1; 0: the file as a whole
	Col      int     `json:"col,omitempty"`  // from 1, in characters
	Message  string  `json:"message"`
	Hint     string  `json:"hint,omitempty"`
	Source   string  `json:"source,omitempty"` // the line
	Trace    []Frame `json:"trace,omitempty"`  // the calls that led there, outermost first, if there was more than one
	Call     *Call   `json:"call,omitempty"`   // the playbook's own part, if the place is in a file that it loads
	Rule     string  `json:"rule,omitempty"`   // name of the lint rule

	attribute string          // the attribute that was probably meant instead of an unknown one
	caller    syntax.Position // of Call, as Starlark reports it
}

// Call is a call in a playbook that led to a Diagnostic about another file.
type Call struct {
	File   string `json:"file"`
	Line   int    `json:"line"` // from 1
	Col    int    `json:"col"`  // from 1, in characters
	Source string `json:"source,omitempty"`
}

// Frame is one call on the way to a Diagnostic.
type Frame struct {
	Function string `json:"function,omitempty"` // "" if unknown
	Pos      string `json:"pos"`                // file:line:col
}

// Error has all errors of a playbook, sorted by position, at most
// builtins.MaxProblems.
type Error struct{ Diagnostics []Diagnostic }

// Error implements error. It returns all diagnostics in readable form.
func (e *Error) Error() string {
	parts := make([]string, len(e.Diagnostics))
	for i, d := range e.Diagnostics {
		parts[i] = d.String()
	}
	return strings.Join(parts, "\n")
}

// Mistake marks errors of the playbook, as opposed to failures of its evaluation.
func (e *Error) Mistake() {}

// MarshalJSON implements json.Marshaler.
func (e *Error) MarshalJSON() ([]byte, error) {
	return json.Marshal(struct {
		Diagnostics []Diagnostic `json:"diagnostics"`
	}{e.Diagnostics})
}

// Pos returns file:line:col, as far as they are known.
func (d Diagnostic) Pos() string {
	switch {
	case d.File == "":
		return ""
	case d.Line == 0:
		return d.File
	case d.Col == 0:
		return fmt.Sprintf("%s:%d", d.File, d.Line)
	}
	return fmt.Sprintf("%s:%d:%d", d.File, d.Line, d.Col)
}

// String returns the position and message, the line with a caret, the hint and the
// trace. What a playbook's call causes in another file is shown at the call first.
func (d Diagnostic) String() string {
	var b strings.Builder
	if pos := d.first().Pos(); pos != "" {
		b.WriteString(pos + ": ")
	}
	if d.Severity == "warning" {
		b.WriteString("warning: ")
	}
	b.WriteString(d.Message)
	if d.Rule != "" {
		b.WriteString(" [" + d.Rule + "]")
	}
	if d.Call != nil {
		writeLine(&b, "    ", d.Call.Source, d.Call.Col)
		b.WriteString("\n    at " + d.Pos())
	}
	writeLine(&b, "    ", d.Source, d.Col)
	if d.Hint != "" {
		b.WriteString("\n    " + d.Hint)
	}
	if len(d.Trace) > 0 {
		b.WriteString("\n    called from:")
		for _, f := range slices.Backward(d.Trace) {
			b.WriteString("\n      " + f.Pos)
			if f.Function != "" {
				b.WriteString(" in " + f.Function)
			}
		}
	}
	return b.String()
}

// first returns the place to look at first: the playbook's call, or else d itself.
func (d Diagnostic) first() Diagnostic {
	if d.Call == nil {
		return d
	}
	return Diagnostic{File: d.Call.File, Line: d.Call.Line, Col: d.Call.Col}
}

// writeLine writes a source line, if it is known, with a caret below a column.
func writeLine(b *strings.Builder, indent, source string, col int) {
	if source == "" {
		return
	}
	fmt.Fprintf(b, "\n%s%s", indent, source)
	if col > 0 {
		fmt.Fprintf(b, "\n%s%s^", indent, caretIndent(source, col))
	}
}

func caretIndent(line string, col int) string {
	var b strings.Builder
	for i, r := range []rune(line) {
		if i >= col-1 {
			break
		}
		if r != '\t' {
			r = ' '
		}
		b.WriteRune(r)
	}
	return b.String()
}

// sources are the texts that diagnostics refer to, by id.
type sources map[string][]byte

// newError returns an Error of diagnostics, sorted and with their source lines.
func newError(text sources, all []Diagnostic) *Error {
	many := len(all) >= builtins.MaxProblems
	all = finish(text, all)
	if many {
		all = append(all[:min(len(all), builtins.MaxProblems)],
			Diagnostic{Severity: "error", Message: "too many errors: the run ended here"})
	}
	return &Error{all}
}

// maxSourceWidth is how many characters of its line a diagnostic shows.
const maxSourceWidth = 160

// finish adds the source lines, sorts the diagnostics and removes duplicates.
func finish(text sources, all []Diagnostic) []Diagnostic {
	lines := map[string][]string{}
	source := func(file string, line int) string {
		if src, ok := text[file]; ok && lines[file] == nil {
			lines[file] = strings.Split(string(textOf(src)), "\n")
		}
		if l := lines[file]; line > 0 && line <= len(l) {
			r := []rune(strings.TrimRight(l[line-1], " "))
			return string(r[:min(len(r), maxSourceWidth)])
		}
		return ""
	}
	places := &locator{text: text}
	for i := range all {
		d := &all[i]
		d.Source = cmp.Or(source(d.File, d.Line), d.Source)
		if d.caller.Line > 0 && d.Call == nil {
			pos := places.place(builtins.Problem{Pos: d.caller})
			file := pos.Filename()
			d.Call = &Call{File: file, Line: int(pos.Line), Col: int(pos.Col), Source: source(file, int(pos.Line))}
		}
	}
	// The first sort brings duplicates together, as from a function that is called twice. The second one gives the
	// order in which they are shown: by the playbook's own call.
	slices.SortStableFunc(all, byPlace)
	all = slices.CompactFunc(all, func(a, b Diagnostic) bool {
		return a.Pos() == b.Pos() && a.Message == b.Message && a.Line > 0
	})
	slices.SortStableFunc(all, func(a, b Diagnostic) int { return byPlace(a.first(), b.first()) })
	return all
}

func byPlace(a, b Diagnostic) int {
	return cmp.Or(strings.Compare(a.File, b.File), a.Line-b.Line, a.Col-b.Col, strings.Compare(a.Message, b.Message))
}

var didYouMean = lazyregexp.New(` \(did you mean ([^?)]+)\??\)$`)

// diagnosticsOf converts an error of the parser, resolver or interpreter.
func diagnosticsOf(err error) []Diagnostic {
	var list resolve.ErrorList
	var syntaxErr syntax.Error
	var eval *starlark.EvalError
	switch {
	case errors.As(err, &list):
		var all []Diagnostic
		for _, e := range list {
			d := at(e.Pos, e.Msg)
			if name, ok := strings.CutPrefix(d.Message, "undefined: "); ok && d.Hint == "" {
				d.Hint = builtins.Suggest(name, builtins.Predeclared().Keys()) // the resolver suggests only used ones
			}
			all = append(all, d)
		}
		return all
	case errors.As(err, &syntaxErr):
		return []Diagnostic{at(syntaxErr.Pos, syntaxErr.Msg)}
	case errors.As(err, &eval):
		return []Diagnostic{ofEval(eval)}
	}
	return []Diagnostic{{Severity: "error", Message: err.Error()}}
}

func at(pos syntax.Position, message string) Diagnostic {
	d := Diagnostic{Severity: "error", Line: int(pos.Line), Col: int(pos.Col), Message: message}
	if pos.Line > 0 {
		d.File = pos.Filename()
	}
	if strings.Contains(message, " frozen ") {
		d.Hint = `it can't be changed; make a new one: list + [value], or dict | {"key": value}`
	}
	if m := didYouMean.FindStringSubmatch(message); m != nil {
		d.Message = strings.TrimSuffix(message, m[0])
		d.Hint = fmt.Sprintf("did you mean %q?", m[1])
		if strings.HasSuffix(d.Message, " field or method") {
			d.attribute = strings.TrimPrefix(m[1], ".")
		}
	}
	return d
}

// cancelledError starts the error of a thread that exceeded a limit.
const cancelledError = "Starlark computation cancelled: "

func ofEval(e *starlark.EvalError) Diagnostic {
	message := strings.TrimPrefix(e.Msg, cancelledError)
	stack := slices.Clone(e.CallStack)
	if len(stack) > 1 && strings.HasPrefix(message, "function "+stack.At(0).Name+" ") {
		stack.Pop() // the function didn't run: its arguments were wrong
	}
	for len(stack) > 0 && stack.At(0).Pos.Line == 0 { // builtins
		stack.Pop()
	}
	if len(stack) == 0 {
		return Diagnostic{Severity: "error", Message: message}
	}
	d := at(stack.At(0).Pos, message)
	d.Trace, d.caller = trace(stack[:len(stack)-1]), caller(stack)
	return d
}

// caller returns where the top-level statements of a playbook call the function of
// another file that an error is in, or no position if it is in the same file.
func caller(stack starlark.CallStack) (none syntax.Position) {
	for i := range stack {
		if f := stack.At(i); f.Name == topLevel {
			if f.Pos.Filename() != stack.At(0).Pos.Filename() {
				return f.Pos
			}
			break
		}
	}
	return none
}

// topLevel is what Starlark calls a module's top-level statements in a call stack.
const topLevel = "<toplevel>"

func trace(stack starlark.CallStack) []Frame {
	var frames []Frame
	for _, f := range stack {
		if f.Pos.Line > 0 {
			name := f.Name
			if name == topLevel {
				name = "the playbook"
			}
			frames = append(frames, Frame{name, f.Pos.String()})
		}
	}
	return frames
}
