package term

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// screen is a terminal that understands the sequences of a Painter. Like most terminals, it wraps long lines again when
// it gets narrower, and shows earlier rows when it gets taller.
type screen struct {
	*testing.T
	width, height int
	rows          [][]rune // all rows so far; the last ones are on the screen
	long          []bool   // by row: the next one continues it
	y, x          int      // the cursor; y counts from the first of rows
	written       int
}

func newScreen(t *testing.T, width, height int) *screen {
	return &screen{T: t, width: width, height: height, rows: make([][]rune, 1), long: make([]bool, 1)}
}

func (s *screen) top() int { return max(len(s.rows)-s.height, 0) }

func (s *screen) down() {
	if s.y++; s.y == len(s.rows) {
		s.rows, s.long = append(s.rows, nil), append(s.long, false)
	}
}

func (s *screen) Write(p []byte) (int, error) {
	s.written += len(p)
	for text := string(p); text != ""; {
		if rest, ok := strings.CutPrefix(text, "\x1b["); ok {
			end := strings.IndexAny(rest, "AJK")
			n := 1
			if end > 0 {
				fmt.Sscan(rest[:end], &n)
			}
			switch rest[end] {
			case 'A':
				s.y = max(s.y-n, s.top())
			case 'J':
				s.rows[s.y] = s.rows[s.y][:min(s.x, len(s.rows[s.y]))]
				s.long[s.y] = false
				for i := s.y + 1; i < len(s.rows); i++ { // the screen keeps its rows
					s.rows[i], s.long[i] = nil, false
				}
			case 'K':
				s.rows[s.y] = s.rows[s.y][:min(s.x, len(s.rows[s.y]))]
				s.long[s.y] = false
			}
			text = rest[end+1:]
			continue
		}
		r := []rune(text)[0]
		text = text[len(string(r)):]
		switch r {
		case '\n':
			s.down()
			s.x = 0
		case '\r':
			s.x = 0
		default:
			if s.x == s.width {
				s.long[s.y] = true
				s.down()
				s.x = 0
			}
			for len(s.rows[s.y]) <= s.x {
				s.rows[s.y] = append(s.rows[s.y], ' ')
			}
			s.rows[s.y][s.x] = r
			s.x++
		}
	}
	return len(p), nil
}

// resize wraps all rows to a new width and leaves the cursor on an empty row.
func (s *screen) resize(width, height int) {
	var rows [][]rune
	for i := 0; i < s.y; i++ {
		line := s.rows[i]
		for s.long[i] {
			i++
			line = append(line, s.rows[i]...)
		}
		for len(line) > width {
			rows, line = append(rows, line[:width]), line[width:]
		}
		rows = append(rows, line)
	}
	s.width, s.height, s.rows, s.y, s.x = width, height, append(rows, nil), len(rows), 0
	s.long = make([]bool, len(s.rows))
}

// text returns the text above the cursor.
func (s *screen) text() string {
	var out strings.Builder
	for _, row := range s.rows[:s.y] {
		out.WriteString(strings.TrimRight(string(row), " ") + "\n")
	}
	for _, row := range s.rows[s.y:] {
		if len(row) > 0 {
			s.Fatalf("trash below the block: %q", string(row))
		}
	}
	return out.String()
}

func paintOn(s *screen) *Painter {
	return &Painter{out: s, size: func() (int, int) { return s.width, s.height }}
}

// Only the painter's own sequences reach the terminal.
func TestPainterEscapes(t *testing.T) {
	var out bytes.Buffer
	p := NewPainter(To(&out))
	p.size = func() (int, int) { return 40, 10 }
	p.Block("  web  \x1b[5A gone\r\n  db\trunning\n")
	if want := "  web  \\u001b[5A gone\x1b[K\n  db running\x1b[K\n"; out.String() != want {
		t.Errorf("got  %q\nwant %q", out.String(), want)
	}
}

func TestPainterWritesWhatChanged(t *testing.T) {
	s := newScreen(t, 40, 10)
	p := paintOn(s)
	p.Block("web starting\ndb running\nqueue running\n")
	for _, c := range []struct {
		text string
		most int // bytes
	}{
		{"web starting\ndb running\nqueue running\n", 0},
		{"web starting\ndb stopping\nqueue running\n", 22},
		{"web starting\n", 8},
	} {
		s.written = 0
		if p.Block(c.text); s.text() != c.text || s.written > c.most {
			t.Errorf("%d bytes for\n%s", s.written, s.text())
		}
	}
}

func TestPainterRepaintsOnALowerScreen(t *testing.T) {
	s := newScreen(t, 14, 4)
	p := paintOn(s)
	p.Block("a\nb\nc\n")
	s.resize(14, 3)
	if p.Block("d\nb\n"); s.text() != "a\nd\nb\n" {
		t.Errorf("got\n%s", s.text())
	}
}

func TestWrap(t *testing.T) {
	s := newScreen(t, 40, 12)
	p := paintOn(s)
	long := "  · web  starting  waits for the database, which has not answered for 3 minutes\n"
	p.Block(long + "  ✓ db   running\n")
	want := `  · web  starting  waits for the
                   database, which has
                   not answered for 3
                   minutes
  ✓ db   running
`
	if s.text() != want {
		t.Errorf("got\n%swant\n%s", s.text(), want)
	}
	s = newScreen(t, 40, 4) // no room to wrap
	paintOn(s).Block(long + "  ✓ db   running\n")
	if want = "  · web  starting  waits for the datab…\n  ✓ db   running\n"; s.text() != want {
		t.Errorf("got\n%swant\n%s", s.text(), want)
	}
}

func TestFold(t *testing.T) {
	var rows []Row
	for i := range 8 {
		rows = append(rows, Row{Text: fmt.Sprint("s", i), State: "running", Done: true})
	}
	rows[6] = Row{Text: "s6", State: "waiting"}
	if got := Fold(rows, 8); strings.Count(got, "\n") != 8 {
		t.Errorf("got\n%s", got)
	}
	if got, want := Fold(rows, 4), "s0\ns1\ns6\n  … and 5 running\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	rows[7] = Row{Text: "s7", State: "failed"}
	if got, want := Fold(rows, 2), "s6\n  … and 1 failed, 6 running\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

// After any blocks and any changes of size, the last block is on the terminal as if it were the first, below what was
// printed before.
func TestPainterLeavesNoTrash(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		size := func() (int, int) {
			return rapid.IntRange(12, 60).Draw(rt, "width"), rapid.IntRange(3, 12).Draw(rt, "height")
		}
		width, height := size()
		s := newScreen(t, width, height)
		_, _ = io.WriteString(s, "$ orch run\n")
		p := paintOn(s)
		lost := false // a part of a block has scrolled off the screen, where it can't be changed
		for range rapid.IntRange(1, 6).Draw(rt, "blocks") {
			line := rapid.StringMatching(`([a-z]{1,9} {0,2}){0,12}`)
			text := strings.Join(rapid.SliceOfN(line, 0, 14).Draw(rt, "lines"), "\n") + "\n"
			p.Block(text)
			want := strings.Join(layout(text, s.width, max(s.height-1, 1)), "\n") + "\n"
			if got := s.text(); got != "$ orch run\n"+want && !strings.HasSuffix(got, want) {
				rt.Fatalf("%d x %d shows\n%swant\n%s", s.width, s.height, got, want)
			}
			if got := strings.Count(s.text(), "\n") - strings.Count(want, "\n"); !lost && s.top() == 0 && got != 1 {
				rt.Fatalf("%d lines stand above the block:\n%s", got, s.text())
			}
			if rapid.Bool().Draw(rt, "resize") {
				s.resize(size())
				lost = lost || p.above() >= s.height
			}
		}
	})
}
