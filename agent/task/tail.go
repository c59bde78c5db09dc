package task

import (
	"unicode/utf8"

	"orch/internal/conceal"
)

// MaxOutput is how many bytes are kept of a command's output.
const MaxOutput = 16 << 10

// Tail is a writer that keeps the last MaxOutput bytes, since the end of a command's
// output explains its result. The zero value is ready for use. Tail is not safe for
// concurrent use.
type Tail struct {
	kept []byte // up to twice MaxOutput, so that not every write has to move it
	cut  bool   // earlier bytes have been dropped
}

// Write appends p. It never fails.
func (t *Tail) Write(p []byte) (int, error) {
	n := len(p)
	if n > MaxOutput {
		p = p[n-MaxOutput:]
		t.kept = t.kept[:0]
		t.cut = true
	}
	t.kept = append(t.kept, p...)
	if len(t.kept) > 2*MaxOutput {
		t.shorten()
	}
	return n, nil
}

func (t *Tail) shorten() {
	if over := len(t.kept) - MaxOutput; over > 0 {
		t.kept = append(t.kept[:0], t.kept[over:]...)
		t.cut = true
	}
}

// String returns the kept bytes. If earlier ones were dropped, an Ellipsis replaces the first few.
func (t *Tail) String() string {
	t.shorten()
	if !t.cut {
		return string(t.kept)
	}
	text := t.kept[len(conceal.Ellipsis):]
	// The cut may have split a character. Binary output loses no more than the rest of one.
	for i := 0; i < utf8.UTFMax-1 && !utf8.RuneStart(text[0]); i++ {
		text = text[1:]
	}
	return conceal.Ellipsis + string(text)
}
