package e2e

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
)

const (
	recentCommands = 6       // how many entries back a repetition is recognized
	excerptPart    = 8 << 10 // bytes that are kept of the start of an output, and of its end
)

// commandLog writes the commands of one test to its log. Any goroutine may use it, also after the test has ended.
type commandLog struct {
	mu      sync.Mutex
	to      io.Writer
	running []*Cmd
	recent  []string
}

var commandLogs sync.Map // *commandLog by testing.TB

func logOf(t testing.TB) *commandLog {
	stored, exists := commandLogs.LoadOrStore(t, &commandLog{to: t.Output()})
	l := stored.(*commandLog)
	if !exists {
		t.Cleanup(func() {
			commandLogs.Delete(t) // the commands of later cleanups get a new one
			l.close()
		})
	}
	return l
}

func (l *commandLog) started(c *Cmd) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.running = append(l.running, c)
}

// ended logs a command, unless it has just had the same result, as happens while a test polls.
func (l *commandLog) ended(c *Cmd, err error) {
	status := "ok"
	if err != nil {
		status = err.Error()
	}
	entry := c.transcript(status)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.running = slices.DeleteFunc(l.running, func(other *Cmd) bool { return other == c })
	if !slices.Contains(l.recent, entry) {
		l.recent = append(l.recent[max(0, len(l.recent)+1-recentCommands):], entry)
		fmt.Fprint(l.to, entry)
	}
}

func (l *commandLog) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.running {
		fmt.Fprint(l.to, c.transcript("not waited for"))
	}
	l.to = io.Discard
}

// excerpt keeps the start and the end of what is written to it.
type excerpt struct {
	mu      sync.Mutex
	kept    []byte
	dropped int
}

func (e *excerpt) Write(p []byte) (int, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.kept = append(e.kept, p...)
	if extra := len(e.kept) - 2*excerptPart; extra > 0 {
		e.kept = slices.Delete(e.kept, excerptPart, excerptPart+extra)
		e.dropped += extra
	}
	return len(p), nil
}

// String returns whole lines of text.
func (e *excerpt) String() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	text := string(e.kept)
	switch {
	case text == "":
		return ""
	case strings.Contains(text, "\x00"):
		return fmt.Sprintf("[%d bytes of binary data]\n", len(text)+e.dropped)
	case e.dropped > 0:
		text = fmt.Sprintf("%s\n[%d bytes left out]\n%s", text[:excerptPart], e.dropped, text[excerptPart:])
	}
	return strings.TrimSuffix(text, "\n") + "\n"
}
