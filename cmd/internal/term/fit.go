package term

import (
	"slices"
	"strings"
)

// shortestCell is the width below which Fit doesn't shorten a column.
const shortestCell = 10

// Fit shortens cells in the flexible columns of rows, the widest column first, until Columns prints the rows within
// width. It reports whether it shortened any.
func Fit(rows [][]string, flexible []int, width int) (shortened bool) {
	widths := make([]int, len(rows[0]))
	for _, row := range rows {
		for i := range row {
			row[i] = Line(row[i])
			widths[i] = max(widths[i], columns(row[i]))
		}
	}
	total := columnGap * (len(widths) - 1)
	for _, w := range widths {
		total += w
	}
	for ; total > width && len(flexible) > 0; total-- {
		widest := slices.MaxFunc(flexible, func(a, b int) int { return widths[a] - widths[b] })
		if widths[widest] <= shortestCell {
			break
		}
		widths[widest]--
		shortened = true
	}
	for _, row := range rows {
		for i := range row {
			row[i] = cutMiddle(row[i], widths[i])
		}
	}
	return shortened
}

// cutMiddle returns a line of at most width columns. It keeps both ends, since values such as images differ at the end.
func cutMiddle(line string, width int) string {
	if columns(line) <= width {
		return line
	}
	head, rest := split(line, (width-1)/2)
	room := width - 1 - columns(head) // the ellipsis takes one column
	tail := rest
	for skip := columns(rest) - room; columns(tail) > room; skip++ { // again if the cut was inside a wide character
		_, tail = split(rest, skip)
	}
	return head + "…" + tail
}

// Paragraph returns a text as lines that are shorter than width; all but the first are indented.
func Paragraph(text string, width int) string {
	return strings.Join(wrap(Line(text), width), "\n") + "\n"
}
