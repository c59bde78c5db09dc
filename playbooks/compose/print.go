package compose

import (
	"fmt"
	"strings"
)

// width is how long a line may be before a call, list or dict is spread over several.
const width = 100

// printer writes a model in the style of `orch fmt`.
type printer struct {
	vars         *variables
	isForMessage bool // for a message or a comparison: what it prints doesn't count as used
	out          strings.Builder
	at           Place   // that the current line comes from
	lines        []Place // of the lines that are complete
	indent       int
}

func (p *printer) print(all []statement) {
	for i, s := range all {
		p.at = s.at
		if s.gap && i > 0 {
			p.newline()
		}
		p.comment(s.comments)
		if s.name != "" {
			p.out.WriteString(s.name + " = ")
		}
		p.node(s.value, len(s.name)+len(" = "))
		p.newline()
	}
}

func (p *printer) newline() {
	p.out.WriteByte('\n')
	p.lines = append(p.lines, p.at)
}

func (p *printer) comment(lines []string) {
	for _, text := range lines {
		for _, line := range wrap(text, width-p.indent-len("# ")) {
			p.out.WriteString(strings.TrimRight("# "+line, " "))
			p.newline()
			p.out.WriteString(strings.Repeat(" ", p.indent))
		}
	}
}

// wrap breaks a comment into lines.
func wrap(s string, width int) (lines []string) {
	line := ""
	for _, w := range strings.Fields(s) {
		if line != "" && len(line)+len(w) >= width {
			lines = append(lines, line)
			line = ""
		}
		line = strings.TrimPrefix(line+" "+w, " ")
	}
	return append(lines, line)
}

// node writes a node, whose line has column characters already, besides the indent.
func (p *printer) node(n node, column int) {
	flat := p.flat(n)
	fits := flat != "" && len(flat)+column+p.indent <= width
	if operands, isSum := n.(sum); isSum && !fits {
		for i, operand := range operands {
			if i > 0 {
				p.out.WriteString(" | ")
			}
			p.node(operand, column)
		}
		return
	}
	b := bracketsOf(n)
	if len(b.parts) > 0 && (b.wide || !fits) {
		p.spread(b)
		return
	}
	for i, line := range strings.Split(flat, "\n") { // a string may have several
		if i > 0 {
			p.newline()
		}
		p.out.WriteString(line)
	}
}

// brackets are the parts of a call, a list or a dict, with what encloses them.
type brackets struct {
	start, end string
	parts      []part
	wide       bool // each part gets a line, however short it is
}

// bracketsOf returns the zero value for a node that can't be spread over lines.
func bracketsOf(n node) brackets {
	switch n := n.(type) {
	case *call:
		return brackets{start: n.fn + "(", end: ")", parts: n.parts, wide: n.wide}
	case list:
		return brackets{start: "[", end: "]", parts: n}
	case dict:
		return brackets{start: "{", end: "}", parts: n, wide: len(n) > 2}
	}
	return brackets{}
}

// spread writes each part on a line of its own.
func (p *printer) spread(b brackets) {
	p.out.WriteString(b.start)
	if only := loneNestedPart(b.parts); only != nil && !b.wide && b.end != "}" { // f([ ... ]) needs no line of its own
		p.out.WriteString(p.prefix(*only))
		p.node(only.value, 0)
		p.out.WriteString(b.end)
		return
	}
	outer := p.at
	p.indent += 4
	for _, x := range b.parts {
		p.newline()
		if x.at.Line > 0 {
			p.at = x.at
		}
		p.out.WriteString(strings.Repeat(" ", p.indent))
		p.comment(x.comments)
		p.out.WriteString(p.prefix(x))
		p.node(x.value, len(x.name)+len(" = ,"))
		p.out.WriteString(",")
	}
	p.indent -= 4
	p.newline()
	p.at = outer
	p.out.WriteString(strings.Repeat(" ", p.indent) + b.end)
}

// loneNestedPart returns the only part, if it is spread over lines by itself.
func loneNestedPart(parts []part) *part {
	if len(parts) != 1 || len(parts[0].comments) > 0 {
		return nil
	}
	switch parts[0].value.(type) {
	case *call, list, dict:
		return &parts[0]
	}
	return nil
}

func (p *printer) prefix(x part) string {
	switch {
	case x.name != "":
		return x.name + " = "
	case x.key != nil:
		return p.flat(x.key) + ": "
	}
	return ""
}

// flat returns a node on one line, or "" if it has comments.
func (p *printer) flat(n node) string {
	if n == nil && p.isForMessage {
		return "None" // an invalid value has been reported, but the translation goes on to compare its call with others
	}
	switch n := n.(type) {
	case word:
		return string(n)
	case text:
		return p.text(n)
	case paramDefault:
		return p.joined(text(n))
	case *call:
		return p.group(n.fn+"(", n.parts, ")")
	case list:
		return p.group("[", n, "]")
	case dict:
		return p.group("{", n, "}")
	case sum:
		var all []string
		for _, x := range n {
			s := p.flat(x)
			if s == "" {
				return ""
			}
			all = append(all, s)
		}
		return strings.Join(all, " | ")
	case condition:
		return p.flat(n.yes) + " if " + p.flat(n.cond) + " else " + p.flat(n.no)
	}
	panic(fmt.Sprintf("compose: no node: %T", n))
}

func (p *printer) group(start string, parts []part, end string) string {
	var all []string
	for _, x := range parts {
		s := p.flat(x.value)
		if s == "" || len(x.comments) > 0 {
			return ""
		}
		all = append(all, p.prefix(x)+s)
	}
	return start + strings.Join(all, ", ") + end
}

// printed returns a node for messages and comparisons.
func (im *importer) printed(n node) string {
	if n == nil {
		return ""
	}
	return (&printer{vars: im.vars, isForMessage: true}).flat(n)
}

// markUsed makes the playbook declare the params and secrets in t, even if it doesn't contain t.
func (im *importer) markUsed(t text) {
	p := &printer{vars: im.vars}
	p.flat(t)
}
