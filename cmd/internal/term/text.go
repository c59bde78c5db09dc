// Package term prints text on terminals, also untrusted text from tasks, images and hosts. Such text can't move the
// cursor, set the title, reorder characters or forge lines: control characters are printed as escapes, `\u001b[31m`.
//
// Everything that the CLI prints goes through a Writer, except for `orch logs --raw`, the output of `orch exec` and the
// control sequences of a Painter.
package term

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// escape returns s with its control characters as escapes, except for tabs and line breaks. They are JSON's escapes, so
// JSON text keeps its value.
func escape(s string) string {
	if indexControl(s) < 0 {
		return s
	}
	var out strings.Builder
	for s != "" {
		i := indexControl(s)
		if i < 0 {
			break
		}
		r, size := utf8.DecodeRuneInString(s[i:])
		out.WriteString(s[:i])
		if r == utf8.RuneError {
			fmt.Fprintf(&out, `\x%02x`, s[i])
		} else {
			fmt.Fprintf(&out, `\u%04x`, r)
		}
		s = s[i+size:]
	}
	out.WriteString(s)
	return out.String()
}

// Line returns s as a single line: like escape, with spaces instead of tabs and line breaks.
func Line(s string) string {
	breaks := func(r rune) bool { return r == '\n' || r == '\t' || r == '\r' }
	if strings.ContainsFunc(s, breaks) {
		s = strings.Join(strings.FieldsFunc(s, breaks), " ")
	}
	return escape(s)
}

// indexControl returns the index of the first byte that a terminal could interpret as control, or -1. This includes
// invalid UTF-8, as some terminals read 0x9b as ESC [.
func indexControl[T string | []byte](s T) int {
	for i := 0; i < len(s); i++ {
		c := s[i]
		isPrintableASCII := c >= ' ' && c < 0x7f
		if isPrintableASCII || c == '\n' || c == '\t' {
			continue
		}
		if c < utf8.RuneSelf {
			return i
		}
		r, size := utf8.DecodeRuneInString(string(s[i:min(i+utf8.UTFMax, len(s))]))
		isInvalid := r == utf8.RuneError && size == 1
		if isInvalid || unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r) {
			return i
		}
		i += size - 1
	}
	return -1
}
