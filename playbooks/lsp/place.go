package lsp

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"orch/playbooks/analysis"
	"orch/playbooks/eval"
)

// place returns the diagnostics of an evaluation with paths as their files. What goes
// wrong in another file is also shown where the module calls that file, and only there
// if it is in the library.
func (s *session) place(module string, all []eval.Diagnostic) []eval.Diagnostic {
	root := eval.RootOf(module)
	path := func(id string) string {
		if id == "" {
			return module
		}
		return eval.PathOf(root, id) // "" in the library
	}
	var placed []eval.Diagnostic
	for _, d := range all {
		d.File = path(d.File)
		trace := make([]eval.Frame, 0, len(d.Trace))
		for _, f := range d.Trace {
			file, line, col := cutPosition(f.Pos)
			file = path(file)
			if file != "" {
				f.Pos = fmt.Sprintf("%s:%d:%d", file, line, col)
				trace = append(trace, f)
			}
		}
		d.Trace = trace
		if d.File != "" {
			placed = append(placed, d)
		}
		if d.File != module {
			placed = append(placed, s.atCall(module, d))
		}
	}
	return placed
}

// atCall returns a diagnostic about another file at the innermost call in a module that
// led to it, or else at the load statement.
func (s *session) atCall(module string, d eval.Diagnostic) eval.Diagnostic {
	at := d
	at.File = module
	at.Line = 0
	at.Col = 0
	at.Source = ""
	at.Trace = nil
	if d.File != "" {
		at.Message += fmt.Sprintf(" (%s:%d)", filepath.Base(d.File), d.Line)
	}
	doc := s.file(module)
	if doc == nil {
		return at
	}
	at.Line = analysis.LoadOf(doc, d.File)
	if at.Line > 0 {
		at.Col = 1
	}
	for i, f := range slices.Backward(d.Trace) {
		if file, line, col := cutPosition(f.Pos); file == module {
			at.Line = line
			at.Col = col
			at.Trace = d.Trace[:i]
			break
		}
	}
	at.Source = doc.Line(at.Line)
	return at
}

// cutPosition splits FILE:LINE:COL.
func cutPosition(pos string) (file string, line, col int) {
	parts := strings.Split(pos, ":")
	if len(parts) < 3 {
		return pos, 0, 0
	}
	n := len(parts) - 2
	line, _ = strconv.Atoi(parts[n]) // 0 is the whole file
	col, _ = strconv.Atoi(parts[n+1])
	return strings.Join(parts[:n], ":"), line, col
}
