package e2e

import (
	"bytes"
	"io"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/creack/pty"
	"golang.org/x/sys/unix"
)

// Person types on a terminal and reads it.
type Person struct {
	*testing.T
	Terminal *os.File

	mu     sync.Mutex
	screen bytes.Buffer
	read   int // up to where Sees has found its texts
}

// SitAt starts a program in a terminal of 100 by 30 characters.
func SitAt(t *testing.T, cmd *Cmd) *Person {
	t.Helper()
	terminal, err := pty.StartWithSize(cmd.Cmd, &pty.Winsize{Cols: 100, Rows: 30})
	if err != nil {
		t.Fatal(err)
	}
	p := &Person{T: t, Terminal: terminal}
	go func() { _, _ = io.Copy(p, terminal) }() // ends when the terminal is closed
	t.Cleanup(func() {
		terminal.Close()
		p.mu.Lock()
		defer p.mu.Unlock()
		t.Logf("the terminal of %s shows:\n%s", cmd, &p.screen)
	})
	return p
}

// Write adds the program's output to the screen.
func (p *Person) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.screen.Write(b)
}

// Types sends keys to the program.
func (p *Person) Types(keys string) {
	p.Helper()
	if _, err := io.WriteString(p.Terminal, keys); err != nil {
		p.Fatal(err)
	}
}

// Sees waits until a text appears after those seen before.
func (p *Person) Sees(text string) {
	p.Helper()
	deadline := time.After(Awaited)
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for {
		p.mu.Lock()
		i := strings.Index(p.screen.String()[p.read:], text)
		if i >= 0 {
			p.read += i + len(text)
		}
		p.mu.Unlock()
		if i >= 0 {
			return
		}
		select {
		case <-tick.C:
		case <-deadline:
			p.Fatalf("%q never appeared", text)
		}
	}
}

// IsRaw reports whether the terminal passes keys on without handling them.
func (p *Person) IsRaw() bool {
	p.Helper()
	mode, err := unix.IoctlGetTermios(int(p.Terminal.Fd()), unix.TCGETS)
	if err != nil {
		p.Fatal(err)
	}
	return mode.Lflag&unix.ICANON == 0
}
