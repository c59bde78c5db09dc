package builtins

import (
	"fmt"
	"strings"
)

// Reference returns the manual of a builtin or of a module such as "health", or
// the list of all builtins if name is "". ok is false if the name is unknown.
func Reference(name string) (text string, ok bool) {
	if name == "" {
		return referenceIndex(), true
	}
	funcs := documentedUnder(name)
	if len(funcs) == 0 {
		return starlarkReference(name)
	}
	var b strings.Builder
	for i, f := range funcs {
		if i > 0 {
			b.WriteString("\n")
		}
		f.manual(&b)
	}
	return b.String(), true
}

// referenceIndex lists all builtins with their summaries.
func referenceIndex() string {
	var b strings.Builder
	width := 0
	for _, f := range Funcs {
		width = max(width, len(f.Name))
	}
	for _, f := range Funcs {
		fmt.Fprintf(&b, "%-*s  %s\n", width, f.Name, f.summary())
	}
	b.WriteString("\n" +
		"Starlark's own json, math, set and print work, too, and time, but only for durations: " +
		"playbooks can't read the clock.\n" +
		"`orch doc NAME` explains each. Sizes are written \"256Mi\", durations \"10s\". " +
		"None always means the default, and is left out of lists.\n" +
		"The arguments of a value can be read as its attributes: web.env, data.name.\n")
	return b.String()
}

// documentedUnder returns the builtin of that name and the members of that module, or else the attribute of a value,
// such as "service.env".
func documentedUnder(name string) []*Func {
	var funcs []*Func
	for _, f := range Funcs {
		if f.Name == name || strings.HasPrefix(f.Name, name+".") {
			funcs = append(funcs, f)
		}
	}
	valueType, member, isDotted := strings.Cut(name, ".")
	if len(funcs) > 0 || !isDotted {
		return funcs
	}
	attribute := Attribute(valueType, member)
	if attribute == nil {
		return nil
	}
	qualified := *attribute
	qualified.Name = name
	return []*Func{&qualified}
}

// Names returns the names that Reference knows.
func Names() []string {
	names := make([]string, len(Funcs))
	for i, f := range Funcs {
		names[i] = f.Name
	}
	return append(names, starlarkNames()...)
}

func (f *Func) summary() string {
	s, _, _ := strings.Cut(f.Doc, "\n")
	return s
}

func (f *Func) manual(b *strings.Builder) {
	fmt.Fprintf(b, "%s -> %s\n\n", f.Signature(), f.Returns)
	writeWrapped(b, "", f.Doc)
	width := len("**")
	for _, p := range f.Params {
		width = max(width, len(p.Name))
	}
	if len(f.Params) > 0 || f.Rest != "" {
		b.WriteString("\n")
	}
	for _, p := range f.Params {
		fmt.Fprintf(b, "  %-*s  %s\n", width, p.Name, p.TypeAndDefault())
		writeWrapped(b, strings.Repeat(" ", width+4), p.Doc)
	}
	if f.Rest != "" {
		fmt.Fprintf(b, "  %-*s  %s\n", width, "**", f.Rest)
	}
	if f.Example != "" {
		b.WriteString("\nExample:\n")
		for line := range strings.Lines(f.Example) {
			b.WriteString("    " + line)
		}
		b.WriteString("\n")
	}
}

// manualWidth is the number of columns of the manual.
const manualWidth = 100

// writeWrapped writes lines of text, wrapped at spaces to manualWidth, each after
// indent.
func writeWrapped(b *strings.Builder, indent, text string) {
	for line := range strings.SplitSeq(text, "\n") {
		column := len(indent)
		b.WriteString(indent)
		for i, word := range strings.Split(line, " ") {
			if i > 0 && column+1+len(word) > manualWidth {
				b.WriteString("\n" + indent)
				column = len(indent)
			} else if i > 0 {
				b.WriteString(" ")
				column++
			}
			b.WriteString(word)
			column += len(word)
		}
		b.WriteString("\n")
	}
}

// TypeAndDefault returns the parameter's type, if it's known, and its default: "int, default 1".
func (p Param) TypeAndDefault() string {
	text := p.Kind.Name
	if len(p.Kind.Choices) > 0 {
		text = quoteAll(p.Kind.Choices, " | ")
	}
	switch p.Default {
	case "":
		return strings.TrimPrefix(text+", required", ", ")
	case "None", "[]", "{}":
		return text
	}
	return strings.TrimPrefix(text+", default "+p.Default, ", ")
}

// Signature returns how the function is called: service(name, *, image = None, ...).
func (f *Func) Signature() string {
	if f.attribute {
		return f.Name
	}
	parts := make([]string, 0, len(f.Params)+2)
	for i, p := range f.Params {
		if i > 0 && f.Params[i-1].Position && !p.Position {
			parts = append(parts, "*")
		}
		part := p.Name
		if p.Default != "" {
			part += " = " + p.Default
		}
		parts = append(parts, part)
	}
	if f.Rest != "" {
		parts = append(parts, "**")
	}
	one := f.Name + "(" + strings.Join(parts, ", ") + ")"
	if len(one) <= manualWidth {
		return one
	}
	return f.Name + "(\n    " + strings.Join(parts, ",\n    ") + ",\n)"
}
