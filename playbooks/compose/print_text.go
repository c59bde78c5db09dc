package compose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// text returns the expression for a text: a string, a variable, or several of them.
func (p *printer) text(t text) string {
	if !p.isForMessage && p.vars.needsVerbatim(t) {
		return "verbatim(" + p.joined(t) + ")"
	}
	return p.joined(t)
}

// joined is like text, without verbatim(). It joins two strings with +, and anything else with a format.
func (p *printer) joined(t text) string {
	t = text(p.vars.replace(t, func(u use, own string) string { return own + u.newlines }))
	if u := p.vars.only(t); u != nil {
		return p.use(*u)
	}
	uses := p.vars.used(t)
	if len(uses) == 0 {
		return quote(string(t))
	}
	var format strings.Builder
	var values []string // for the format
	var terms []string  // for +
	for _, piece := range t.pieces() {
		if u := p.vars.only(piece); u != nil {
			value := p.operand(*u)
			format.WriteString("%s")
			values = append(values, value)
			terms = append(terms, value)
		} else {
			format.WriteString(strings.ReplaceAll(string(piece), "%", "%%"))
			terms = append(terms, quote(string(piece)))
		}
	}
	needsFormat := func(u use) bool { return !u.v.isText() || u.v.defaultsToNone } // + fails for a number or None
	switch {
	case len(terms) == 2 && !slices.ContainsFunc(uses, needsFormat):
		return strings.Join(terms, " + ")
	case len(values) == 1:
		return quote(format.String()) + " % " + values[0]
	}
	return quote(format.String()) + " % (" + strings.Join(values, ", ") + ")"
}

// use returns the expression for a use that is a whole value.
func (p *printer) use(u use) string {
	if !p.isForMessage {
		u.v.printed = true
		if u.v.secret != nil {
			u.v.secret.printed = true
		}
	}
	name := cmp.Or(u.v.ident, u.v.name) // a task's attribute has no identifier, and params get theirs last
	switch {
	case u.v.secret != nil:
		return u.v.secret.ident
	case u.alternative != "":
		return quote(u.alternative) + " if " + name + ` else ""`
	case u.fallback != "":
		return name + " or " + quote(u.fallback)
	}
	return name
}

// operand returns the expression for a use that is part of a longer text.
func (p *printer) operand(u use) string {
	expression := p.use(u)
	switch {
	case u.v.secret != nil:
		return expression + ".value"
	case u.alternative != "" || u.fallback != "":
		return "(" + expression + ")"
	}
	return expression
}

// quote returns a string literal, with the quotes that need the fewest escapes. Several lines get triple quotes.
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
		case r == utf8.RuneError && !strings.HasPrefix(s[i:], "\uFFFD"): // a byte that isn't UTF-8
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
