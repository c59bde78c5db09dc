package term

import (
	"strings"

	"github.com/rivo/uniseg"
)

// columns returns how many columns of a terminal a line takes.
func columns(line string) int { return uniseg.StringWidth(line) }

// split returns the part of a line that fits into width columns, and the rest. It keeps a character together with its
// accents and joiners.
func split(line string, width int) (string, string) {
	for rest, state := line, -1; rest != ""; {
		_, next, n, after := uniseg.FirstGraphemeClusterInString(rest, state)
		width -= n
		if width < 0 {
			return line[:len(line)-len(rest)], rest
		}
		rest, state = next, after
	}
	return line, ""
}

// cut returns a line that is shorter than width. The last column stays free, as terminals differ in where the cursor is
// after a character in it.
func cut(line string, width int) string {
	if columns(line) < width {
		return line
	}
	head, _ := split(line, max(width-2, 0))
	return head + "…"
}

// wrap breaks a line at words. If the line is a row of a table, the other lines are indented to its last column.
func wrap(line string, width int) []string {
	if columns(line) < width {
		return []string{line}
	}
	indent := hangingIndent(line, width)
	var all []string
	for before := ""; ; before = strings.Repeat(" ", indent) {
		room := max(width-1-len(before), 1)
		if columns(line) <= room {
			return append(all, before+line)
		}
		head, rest := split(line, room)
		if head == "" { // a wide character in a single column
			return append(all, before+"…")
		}
		// A break before a word, unless it would leave half of the line empty.
		if at := strings.LastIndexByte(head, ' '); at > len(head)/2 && !strings.HasPrefix(rest, " ") {
			head, rest = head[:at], line[at:]
		}
		all = append(all, before+strings.TrimRight(head, " "))
		line = strings.TrimLeft(rest, " ")
	}
}

// minIndentedWidth is the width of the narrowest terminal that has room for indentation.
const minIndentedWidth = 20

// hangingIndent returns the indentation of a wrapped line's continuations. It never takes more than half of the width.
func hangingIndent(line string, width int) int {
	leadingSpaces := len(line) - len(strings.TrimLeft(line, " "))
	indent := leadingSpaces + 2
	if gap := strings.LastIndex(line, strings.Repeat(" ", columnGap)); gap >= 0 {
		if lastColumn := columns(line[:gap+columnGap]); lastColumn <= width/2 {
			indent = max(indent, lastColumn)
		}
	}
	if width < minIndentedWidth || indent > width/2 {
		return 0
	}
	return indent
}
