package analysis

import (
	"strings"

	"orch/internal/lazyregexp"
	"orch/internal/spelling"
	"orch/playbooks/eval"
)

// Fix is a correction that a diagnostic suggests.
type Fix struct {
	Title string
	Span  Span
	Text  string // what replaces Span
}

var suggestion = lazyregexp.New(`did you mean "\.?([^"]+)"`)

// FixOf returns the correction that a diagnostic suggests by "did you mean". ok is
// false if it suggests none, or if the text has changed since.
func FixOf(d *Doc, of eval.Diagnostic) (fix Fix, ok bool) {
	m := suggestion.FindStringSubmatch(of.Hint + of.Message)
	if m == nil {
		return fix, false
	}
	at := d.Offset(of.Line, of.Col)
	for _, s := range d.statements {
		for _, t := range s.tokens {
			if t.End <= at {
				continue
			}
			span := t.Span
			if t.kind == quoted {
				span = t.inner()
			}
			written := d.Text[span.Start:span.End]
			if t.kind != symbol && strings.Contains(of.Message, written) && isMisspelling(written, m[1]) {
				return Fix{Title: `Change "` + written + `" to "` + m[1] + `"`, Span: span, Text: m[1]}, true
			}
		}
		if s.tokens[len(s.tokens)-1].End > at {
			break // not in another statement
		}
	}
	return fix, false
}

// isMisspelling reports whether a word was probably meant to be another one.
func isMisspelling(word, meant string) bool {
	return word != meant && spelling.Nearest(strings.ToLower(word), []string{strings.ToLower(meant)}) != ""
}
