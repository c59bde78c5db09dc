package compose

import (
	"cmp"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// width is how long a line may be before a call, list or dict is spread over several.
const width = 100

// printer writes a model in the style of `orch fmt`.
type printer struct {
	vars   *variables
	aside  bool // for a message or a comparison: what it prints doesn't count as used
	out    strings.Builder
	at     Place   // that the current line comes from
	lines  []Place // of the lines that are complete
	indent int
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
		p.node(s.value, len(s.name)+3)
		p.newline()
	}
}

func (p *printer) newline() {
	p.out.WriteByte('\n')
	p.lines = append(p.lines, p.at)
}

func (p *printer) comment(lines []string) {
	for _, text := range lines {
		for _, line := range wrap(text, width-p.indent-2) {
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
			lines, line = append(lines, line), ""
		}
		line = strings.TrimPrefix(line+" "+w, " ")
	}
	return append(lines, line)
}

// node writes a node, whose line has column characters already, besides the indent.
func (p *printer) node(n node, column int) {
	var start, end string
	var parts []part
	wide := false
	switch n := n.(type) {
	case *call:
		start, parts, end, wide = n.fn+"(", n.parts, ")", n.wide
	case list:
		start, parts, end = "[", n, "]"
	case dict:
		start, parts, end = "{", n, "}"
		wide = len(n) > 2
	case sum:
		if s := p.flat(n); len(s) == 0 || len(s)+column+p.indent > width {
			for i, x := range n {
				if i > 0 {
					p.out.WriteString(" | ")
				}
				p.node(x, column)
			}
			return
		}
	}
	if s := p.flat(n); !wide && s != "" && len(s)+column+p.indent <= width || len(parts) == 0 {
		for i, line := range strings.Split(s, "\n") { // of a string
			if i > 0 {
				p.newline()
			}
			p.out.WriteString(line)
		}
		return
	}
	p.out.WriteString(start)
	if only := lone(parts); only != nil && !wide && end != "}" { // f([ ... ]) needs no line of its own
		p.out.WriteString(p.prefix(*only))
		p.node(only.value, 0)
		p.out.WriteString(end)
		return
	}
	outer := p.at
	p.indent += 4
	for _, x := range parts {
		p.newline()
		if x.at.Line > 0 {
			p.at = x.at
		}
		p.out.WriteString(strings.Repeat(" ", p.indent))
		p.comment(x.comments)
		p.out.WriteString(p.prefix(x))
		p.node(x.value, len(x.name)+4)
		p.out.WriteString(",")
	}
	p.indent -= 4
	p.newline()
	p.at = outer
	p.out.WriteString(strings.Repeat(" ", p.indent) + end)
}

// lone returns the only part, if it is spread over lines by itself.
func lone(parts []part) *part {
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

// text returns the expression for a text: a string, a variable, or several of them.
func (p *printer) text(t text) string {
	if !p.aside && p.vars.hasKeptTemplate(t) {
		return "verbatim(" + p.joined(t) + ")"
	}
	return p.joined(t)
}

// joined is text without verbatim().
func (p *printer) joined(t text) string {
	t = text(p.vars.replace(t, func(u use, own string) string { return own + u.newlines }))
	if u := p.vars.only(t); u != nil {
		return p.use(*u, true)
	}
	var format strings.Builder
	var values []string
	plain := true // all values are strings, so that + joins them
	var sum []string
	var literal strings.Builder
	flush := func() {
		if literal.Len() > 0 {
			sum = append(sum, quote(literal.String()))
		}
		literal.Reset()
	}
	for _, r := range string(t) {
		if r < firstUse {
			literal.WriteRune(r)
			format.WriteRune(r)
			if r == '%' {
				format.WriteByte('%')
			}
			continue
		}
		flush()
		u := p.vars.uses[r-firstUse]
		value := p.use(u, false)
		plain = plain && u.v.isText() && !u.v.none
		sum, values = append(sum, value), append(values, value)
		format.WriteString("%s")
	}
	flush()
	switch {
	case len(values) == 0:
		return quote(string(t))
	case plain && len(sum) == 2:
		return strings.Join(sum, " + ")
	case len(values) == 1:
		return quote(format.String()) + " % " + values[0]
	}
	return quote(format.String()) + " % (" + strings.Join(values, ", ") + ")"
}

// use returns the expression for a variable. alone means that it is a whole value, not part of a text.
func (p *printer) use(u use, alone bool) string {
	u.v.printed = u.v.printed || !p.aside
	if u.v.secret != nil {
		u.v.secret.printed = u.v.secret.printed || !p.aside
		if alone {
			return u.v.secret.ident
		}
		return u.v.secret.ident + ".value"
	}
	name := cmp.Or(u.v.ident, u.v.name) // params get their identifiers last
	var s string
	switch {
	case u.alternative != "":
		s = quote(u.alternative) + " if " + name + ` else ""`
	case u.fallback != "":
		s = name + " or " + quote(u.fallback)
	default:
		return name
	}
	if alone {
		return s
	}
	return "(" + s + ")"
}

// quote returns a string literal.
func quote(s string) string {
	mark := `"`
	if strings.Contains(s, `"`) && !strings.Contains(s, "'") {
		mark = "'"
	}
	if strings.Count(s, "\n") > 1 && !strings.Contains(s, `"""`) && !strings.HasSuffix(s, `"`) {
		mark = `"""`
	}
	var b strings.Builder
	b.WriteString(mark)
	for i, r := range s {
		switch {
		case r == utf8.RuneError && !strings.HasPrefix(s[i:], "\uFFFD"):
			fmt.Fprintf(&b, `\x%02x`, s[i])
		case r == '\\':
			b.WriteString(`\\`)
		case string(r) == mark:
			b.WriteString(`\` + mark)
		case r == '\n' && len(mark) == 1:
			b.WriteString(`\n`)
		case r == '\n':
			b.WriteByte('\n')
		case r == '\t':
			b.WriteString(`\t`)
		case r == '\r':
			b.WriteString(`\r`)
		case r < ' ' || r == 0x7f:
			fmt.Fprintf(&b, `\x%02x`, r)
		case !unicode.IsPrint(r) && r > 0xffff:
			fmt.Fprintf(&b, `\U%08x`, r)
		case !unicode.IsPrint(r):
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			b.WriteRune(r)
		}
	}
	b.WriteString(mark)
	return b.String()
}
