package eval

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.starlark.net/syntax"

	"orch/internal/lazyregexp"
)

// literals are strings that the formatter, which was made for BUILD files, doesn't
// support (b"...") or would write as octal escapes, which Starlark doesn't support.
// They are replaced by plain ones of the same shape while it runs.
type literals struct {
	mark string // starts the text of each replacement, before its index; not in the source
	raw  []string
}

var escapes = lazyregexp.New(`[^\x00-\x7f]|\\[xuU0-7]`)

// hide replaces these literals in a source.
func (l *literals) hide(f *syntax.File, src []byte) []byte {
	var found []*syntax.Literal
	for _, lit := range nodesOf[*syntax.Literal](f) {
		needsEscapes := lit.Token == syntax.STRING && escapes.MatchString(lit.Raw)
		if lit.Token == syntax.BYTES || needsEscapes {
			found = append(found, lit)
		}
	}
	l.mark = "literal_"
	for bytes.Contains(src, []byte(l.mark)) {
		l.mark += "_"
	}
	slices.SortFunc(found, func(a, b *syntax.Literal) int {
		return comparePositions(a.TokenPos, b.TokenPos)
	})
	lines := offsets(src)
	var out []byte
	at := 0
	for i, lit := range found {
		line := src[lines[lit.TokenPos.Line-1]:]
		start := lines[lit.TokenPos.Line-1] + widthOf(line, int(lit.TokenPos.Col)-1)
		_, quote, text := cutQuotes(lit.Raw)
		out = append(out, src[at:start]...)
		out = fmt.Appendf(out, "%s%s%d.%s%s", quote, l.mark, i, strings.Repeat("\n", strings.Count(text, "\n")), quote)
		l.raw = append(l.raw, lit.Raw)
		at = start + len(lit.Raw)
	}
	return append(out, src[at:]...)
}

// show restores the literals, in double quotes if possible.
func (l *literals) show(src []byte) []byte {
	hidden := regexp.MustCompile(`("""|'''|"|')` + l.mark + `(\d+)\.\n*("""|'''|"|')`)
	return hidden.ReplaceAllFunc(src, func(token []byte) []byte {
		i, err := strconv.Atoi(string(hidden.FindSubmatch(token)[2]))
		if err != nil || i >= len(l.raw) {
			return token
		}
		prefix, quote, text := cutQuotes(l.raw[i])
		if !strings.Contains(text, `"`) {
			quote = strings.ReplaceAll(quote, "'", `"`)
		}
		return []byte(prefix + quote + text + quote)
	})
}

// cutQuotes splits a literal such as rb"""text""" into its parts.
func cutQuotes(raw string) (prefix, quote, text string) {
	i := strings.IndexAny(raw, `"'`)
	prefix, raw = raw[:i], raw[i:]
	quote = raw[:1]
	if triple := strings.Repeat(quote, 3); len(raw) >= 6 && strings.HasPrefix(raw, triple) {
		quote = triple
	}
	return prefix, quote, raw[len(quote) : len(raw)-len(quote)]
}

// offsets returns where each line starts.
func offsets(src []byte) []int {
	all := []int{0}
	for i, b := range src {
		if b == '\n' {
			all = append(all, i+1)
		}
	}
	return all
}

// widthOf returns how many bytes the first n characters take.
func widthOf(line []byte, n int) int {
	for i := range string(line[:min(len(line), utf8.UTFMax*(n+1))]) {
		if n == 0 {
			return i
		}
		n--
	}
	return len(line)
}
