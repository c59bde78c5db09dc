package inside

import (
	"io"
	"sync"
	"time"

	"orch/cmd/internal/term"
	"orch/internal/bytesize"
)

// progressEvery is the interval between updates of a copy's progress.
const progressEvery = 250 * time.Millisecond

// progress counts the bytes that are written to it, and shows them on a terminal.
type progress struct {
	mu      sync.Mutex
	painter *term.Painter // nil: nothing is shown
	bytes   int64
	shown   time.Time
}

func newProgress(out io.Writer, quiet bool) *progress {
	p := &progress{shown: time.Now()}
	if painter := term.NewPainter(out); painter.Width > 0 && !quiet {
		p.painter = painter
	}
	return p
}

func (p *progress) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.bytes += int64(len(b))
	if p.painter != nil && time.Since(p.shown) >= progressEvery {
		p.painter.Block("Copying: " + bytesize.Format(p.bytes) + "\n")
		p.shown = time.Now()
	}
	return len(b), nil
}

// clear removes the progress from the terminal for good.
func (p *progress) clear() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.painter != nil {
		p.painter.Block("")
		p.painter = nil
	}
}
