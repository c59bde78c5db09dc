package conceal

import (
	"encoding/json"
	"html"
	"net/url"
	"strconv"
	"strings"

	"orch/internal/lazyregexp"
)

// Programs differ in which characters they escape, and how: in JSON, Python writes ö as \u00f6, Go & as \u0026, and
// PHP / as \/. So instead of guessing the forms of a secret, Conceal looks for it in the text without its escapes.

// reading is a text after some of its escapes were replaced with what they stand for.
type reading struct {
	text    string
	offsets []int // for each byte of text, and for its end: the place in the original
}

// These match an escape, or what a cut has left of its beginning.
var (
	backslashEscape = lazyregexp.New(`(?i)\\([ux][0-9a-f]{0,3})?` + Ellipsis +
		`|\\ud[89ab][0-9a-f]{2}\\ud[c-f][0-9a-f]{2}|\\u[0-9a-f]{4}|\\x[0-9a-f]{2}|\\.`)
	webEscape = lazyregexp.New(`(?i)%[0-9a-f]?` + Ellipsis + `|%[0-9a-f]{2}|&#?\w{2,6};`)
)

// readings returns a text, and the different texts that it stands for as a quoted string, in a URL or in HTML.
func readings(text string) []reading {
	original := reading{text: text}
	for offset := range len(text) + 1 {
		original.offsets = append(original.offsets, offset)
	}
	once := original.unescaped(backslashEscape)
	twice := once.unescaped(backslashEscape) // a log in JSON may quote a response in JSON

	var all []reading
	isKnown := map[string]bool{}
	for _, r := range []reading{original, once, twice, original.unescaped(webEscape), twice.unescaped(webEscape)} {
		if !isKnown[r.text] {
			isKnown[r.text] = true
			all = append(all, r)
		}
	}
	return all
}

// unescaped returns the reading without the escapes of one kind.
func (r reading) unescaped(escapes *lazyregexp.Regexp) reading {
	var text strings.Builder
	var offsets []int
	copied := 0
	for _, match := range escapes.Compiled().FindAllStringIndex(r.text, -1) {
		start, end := match[0], match[1]
		text.WriteString(r.text[copied:start])
		offsets = append(offsets, r.offsets[copied:start]...)
		text.WriteString(unescape(r.text[start:end]))
		for len(offsets) < text.Len() {
			offsets = append(offsets, r.offsets[start])
		}
		copied = end
	}
	text.WriteString(r.text[copied:])
	return reading{text.String(), append(offsets, r.offsets[copied:]...)}
}

// unescape returns what an escape stands for.
func unescape(escape string) string {
	if strings.HasSuffix(escape, Ellipsis) {
		return Ellipsis
	}
	switch escape[0] {
	case '&':
		return html.UnescapeString(escape)
	case '%':
		meant, _ := url.PathUnescape(escape) // webEscape only matches valid ones
		return meant
	}
	literal := `"` + escape + `"`
	if meant, err := strconv.Unquote(literal); err == nil {
		return meant
	}
	var surrogatePair string
	if json.Unmarshal([]byte(literal), &surrogatePair) == nil {
		return surrogatePair
	}
	return escape[1:] // as in a shell
}

// spellings returns how the original text spells each occurrence of a part of the reading.
func (r reading) spellings(original, part string) (all []string) {
	for from := 0; ; {
		i := strings.Index(r.text[from:], part)
		if i < 0 {
			return all
		}
		start := from + i
		from = start + len(part)
		all = append(all, original[r.offsets[start]:r.offsets[from]])
	}
}

// escapeEnd matches what a cut may have left of the end of an escape.
var escapeEnd = lazyregexp.New(`(?i)^[ux]?[0-9a-f]{0,4}`)

// cutEdges returns the texts that follow a cut and those that precede one. A cut may have split an escape, so the
// former also come without what may be its end.
func (r reading) cutEdges() (edges []cutEdge) {
	pieces := strings.Split(r.text, Ellipsis)
	if len(pieces) == 1 {
		return nil
	}
	edges = append(edges, cutEdge{text: pieces[0], isCutAfter: true})
	for i := 1; i < len(pieces); i++ {
		for skipped := range len(escapeEnd.FindString(pieces[i])) + 1 {
			edges = append(edges, cutEdge{text: pieces[i][skipped:], isCutBefore: true, isCutAfter: i < len(pieces)-1})
		}
	}
	return edges
}

// cutEdge is a piece of a text that lies next to a cut.
type cutEdge struct {
	text                    string
	isCutBefore, isCutAfter bool
}
