package probe

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// Lengths in bytes.
const (
	maxReason = 500
	maxQuote  = 200 // of a quoted response or query; not a user's limit
)

// oneLine returns text as one printable line of at most limit bytes. The text may come from an
// untrusted source.
func oneLine(text string, limit int) string {
	const cut = "..."
	if len(text) > 4*limit {
		text = text[:4*limit] // bounds the work, with room for whitespace that is collapsed below
	}
	text = strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(text, "?"))
	text = strings.Join(strings.Fields(text), " ")
	if len(text) <= limit {
		return text
	}
	end := limit - len(cut)
	for end > 0 && !utf8.RuneStart(text[end]) {
		end--
	}
	return text[:end] + cut
}

func firstLine(text string) string {
	line, _, _ := strings.Cut(strings.TrimSpace(text), "\n")
	return oneLine(line, maxQuote)
}

func lastLine(text string) string {
	text = strings.TrimSpace(text)
	return oneLine(text[strings.LastIndex(text, "\n")+1:], maxQuote)
}

// withDetail appends a detail to a reason, unless it is empty.
func withDetail(reason, detail string) string {
	if detail == "" {
		return reason
	}
	return reason + ": " + detail
}
