package analysis

import (
	"fmt"
	"strings"

	"go.starlark.net/syntax"

	"orch/builtins"
	"orch/playbooks/eval"
)

// Hover returns the manual of the name at an offset as Markdown, and where the name
// is. text is "" if nothing is known.
func Hover(d *Doc, offset int) (text string, at Span) {
	c := d.cursorAt(offset)
	if c.at == nil || c.at.kind != word || c.inComment {
		return "", at
	}
	name := c.at.text
	if c.dotted {
		if c.of == nil {
			return "", at
		}
		of := d.valueOf(c.of, offset, 0)
		return explain(of.kind+"."+name, attribute(of, name)), c.at.Span
	}
	if p := c.keywordAt(); p != nil {
		return fmt.Sprintf("```python\n%s\n```\n%s\n\n%s", p.Name, p.TypeAndDefault(), p.Doc), c.at.Span
	}
	v, ok := d.lookup(name, offset)
	if !ok {
		return explain(name, d.valueOf(&syntax.Ident{Name: name}, offset, 0)), c.at.Span
	}
	known := v.known(0)
	if known.kind == "function" && known.fn != nil {
		return Markdown(known.fn), c.at.Span
	}
	origin, ok := v.origin()
	if !ok {
		origin = v // the module or the name doesn't exist, so there is only the load statement to show
	}
	line := strings.TrimSpace(origin.doc.Line(int(origin.id.NamePos.Line)))
	text = "```python\n" + line + "\n```"
	if known.kind != "" {
		text += "\n" + known.kind
	}
	return text, c.at.Span
}

// keywordAt returns the parameter whose name the cursor is on, in NAME = VALUE, or nil.
func (c *cursor) keywordAt() *builtins.Param {
	if len(c.calls) == 0 || !c.starts {
		return nil
	}
	rest := strings.TrimLeft(c.doc.Text[c.at.End:], " \t")
	if !strings.HasPrefix(rest, "=") || strings.HasPrefix(rest, "==") {
		return nil
	}
	f := c.table(&c.calls[len(c.calls)-1])
	if f == nil {
		return nil
	}
	return f.Param(c.at.text)
}

// explain returns the manual of a builtin: that of its table, or else what
// `orch doc NAME` prints, such as for the module health.
func explain(name string, known value) string {
	if known.fn != nil {
		return Markdown(known.fn)
	}
	text, err := eval.Doc(name)
	if err != nil || name == "" {
		return ""
	}
	return "```text\n" + strings.TrimRight(text, "\n") + "\n```"
}

// Markdown returns the manual of a function or attribute, with the content of
// `orch doc`.
func Markdown(f *builtins.Func) string {
	var b strings.Builder
	fmt.Fprintf(&b, "```python\n%s -> %s\n```\n%s\n", f.Signature(), f.Returns, f.Doc)
	for _, p := range f.Params {
		fmt.Fprintf(&b, "\n- `%s`", p.Name)
		if kind := p.TypeAndDefault(); kind != "" {
			b.WriteString(" (" + kind + ")")
		}
		if p.Doc != "" {
			b.WriteString(": " + strings.ReplaceAll(p.Doc, "\n", " "))
		}
	}
	if f.Rest != "" {
		b.WriteString("\n- `**`: " + f.Rest)
	}
	if f.Example != "" {
		b.WriteString("\n\n```python\n" + f.Example + "\n```")
	}
	return strings.TrimRight(b.String(), "\n")
}

// Call is the function whose arguments are being typed.
type Call struct {
	Label  string // how it is called
	Doc    string
	Params []CallParam
	Active int // index of the current parameter; -1 for an unknown one
}

// CallParam is a parameter of a Call.
type CallParam struct {
	Label string // as in the label of the call
	Doc   string
}

// Signature returns the call that an offset is in, or nil.
func Signature(d *Doc, offset int) *Call {
	c := d.cursorAt(offset)
	in := c.innermost()
	f := c.table(in)
	if f == nil || !f.IsFunction() || c.inComment {
		return nil
	}
	doc, _, _ := strings.Cut(f.Doc, "\n")
	s := &Call{Label: signature(f), Doc: doc, Active: argumentIndex(f, in)}
	for _, p := range f.Params {
		label := p.Name
		if p.Default != "" {
			label += " = " + p.Default
		}
		text := p.TypeAndDefault()
		if p.Doc != "" {
			text += "\n\n" + p.Doc
		}
		s.Params = append(s.Params, CallParam{Label: label, Doc: text})
	}
	return s
}
