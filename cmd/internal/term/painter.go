package term

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"golang.org/x/term"
)

// Control sequences of ECMA-48.
const (
	cursorUp        = "\x1b[%dA\r" // by a number of rows, and to the first column
	eraseBelow      = "\x1b[J"
	eraseRestOfLine = "\x1b[K"
)

// Painter updates a block of lines on a terminal in place. It writes only lines that changed, and adapts to the size of
// the terminal.
type Painter struct {
	Width, Height int // of the terminal; 0: out isn't one

	out     io.Writer
	size    func() (width, height int)
	painted []string // the lines on the terminal
	at      int      // its width when they were painted
}

// NewPainter returns a Painter for out, which may be a Writer.
func NewPainter(out io.Writer) *Painter {
	p := &Painter{out: Raw(out), size: func() (int, int) { return 0, 0 }}
	if f, ok := p.out.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		p.size = func() (int, int) {
			width, height, err := term.GetSize(int(f.Fd()))
			if err != nil || width < 1 || height < 1 { // some consoles report no size
				return 80, 24
			}
			return width, height
		}
	}
	p.Width, p.Height = p.size()
	return p
}

// Room returns how many lines a block can have. The cursor needs the last line of the terminal.
func (p *Painter) Room() int {
	p.Width, p.Height = p.size()
	return max(p.Height-1, 1)
}

// Block replaces the last block. Lines that are too long are wrapped at words, or cut if the terminal has no room for
// more lines.
func (p *Painter) Block(text string) {
	room := p.Room()
	lines := layout(text, p.Width, room)
	var out strings.Builder
	same := 0                                 // lines at the top that are unchanged
	up := p.above()                           // rows that the cursor has to move up
	isIntact := p.at == p.Width && up <= room // the cursor can't reach lines that have left the screen
	if isIntact {
		for same < min(len(lines), up) && lines[same] == p.painted[same] {
			same++
		}
		up -= same
	}
	if up > 0 {
		fmt.Fprintf(&out, cursorUp, up)
	}
	if !isIntact && up > 0 {
		out.WriteString(eraseBelow)
		p.painted = nil
	}
	for i := same; i < len(lines); i++ {
		if i >= len(p.painted) || lines[i] != p.painted[i] {
			out.WriteString(lines[i] + eraseRestOfLine)
		}
		out.WriteString("\n")
	}
	if len(lines) < len(p.painted) {
		out.WriteString(eraseBelow)
	}
	p.painted, p.at = lines, p.Width
	_, _ = io.WriteString(p.out, out.String()) // errors don't matter: the next block replaces this one
}

// above returns how many rows of the terminal the last block takes. A terminal that became narrower has wrapped its
// lines.
func (p *Painter) above() int {
	width, _ := p.size()
	rows := 0
	for _, line := range p.painted {
		rows += max(1, (columns(line)+width-1)/max(width, 1))
	}
	return rows
}

// Keep leaves the last block on the terminal: the next one is painted below it.
func (p *Painter) Keep() { p.painted = nil }

// layout returns the lines of a block as they fit into a terminal with this width and room.
func layout(text string, width, room int) []string {
	var lines []string
	for line := range strings.Lines(text) {
		lines = append(lines, strings.TrimRight(Line(strings.TrimSuffix(line, "\n")), " "))
	}
	var wrapped []string
	for _, line := range lines {
		wrapped = append(wrapped, wrap(line, width)...)
	}
	if len(wrapped) <= room {
		return wrapped
	}
	if more := len(lines) - room; more > 0 {
		lines = append(slices.Clone(lines[:room-1]), fmt.Sprintf("… %d more lines", more+1))
	}
	for i := range lines {
		lines[i] = cut(lines[i], width)
	}
	return lines
}
