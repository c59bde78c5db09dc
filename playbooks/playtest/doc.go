package playtest

import (
	"fmt"
	"strings"

	"orch/builtins"
)

// Doc returns the manual of t ("t") or of one of its functions ("t.simulate"); ok is
// false if the name is unknown.
func Doc(name string) (text string, ok bool) {
	var b strings.Builder
	if name == "t" {
		b.WriteString(about)
		width := 0
		for _, m := range methods {
			width = max(width, len(m.name))
		}
		for _, m := range methods {
			first, _, _ := strings.Cut(m.doc, "\n")
			fmt.Fprintf(&b, "%-*s  %s\n", width, m.name, first)
		}
		return b.String(), true
	}
	for _, m := range methods {
		if m.name == name {
			m.manual(&b)
			return b.String(), true
		}
	}
	return "", false
}

// Names returns the names that Doc knows.
func Names() []string {
	names := []string{"t"}
	for _, m := range methods {
		names = append(names, m.name)
	}
	return names
}

// Funcs returns the tables of t's functions in the form of those of the builtins, for
// tools that explain both.
func Funcs() []*builtins.Func {
	var all []*builtins.Func
	for _, m := range methods {
		all = append(all, m.table())
	}
	return all
}

func (m *method) table() *builtins.Func {
	f := &builtins.Func{Name: m.name, Doc: m.doc, Rest: m.rest, Returns: m.returns, Example: m.example}
	for _, p := range m.params {
		f.Params = append(f.Params, builtins.Param{Name: p.name, Default: p.text, Doc: p.doc, Position: p.position})
	}
	return f
}

const about = "t is the argument of a test, def test_NAME(t) in a file *_test.star, which `orch test` runs.\n" +
	"A test ends at its first failure. `orch doc t.NAME` explains each function.\n\n"

func (m *method) manual(b *strings.Builder) {
	width := 0
	for _, p := range m.params {
		width = max(width, len(p.name))
	}
	fmt.Fprintf(b, "%s -> %s\n\n%s\n\n", m.table().Signature(), m.returns, m.doc)
	for _, p := range m.params {
		for i, line := range strings.Split(p.doc, "\n") {
			name := p.name
			if i > 0 {
				name = ""
			}
			fmt.Fprintf(b, "  %-*s  %s\n", width, name, line)
		}
	}
	if m.rest != "" {
		fmt.Fprintf(b, "  %-*s  %s\n", width, "**", m.rest)
	}
	b.WriteString("\nExample:\n")
	for line := range strings.Lines(m.example) {
		b.WriteString("    " + line)
	}
	b.WriteString("\n")
}
