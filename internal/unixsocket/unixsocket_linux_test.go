package unixsocket

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The kernel only takes short paths for sockets.
func TestLongPath(t *testing.T) {
	dir := filepath.Join(t.TempDir(), strings.Repeat("long", 50))
	if _, err := Listen("unix", dir, "s"); err == nil {
		t.Error("a socket in a folder that doesn't exist")
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	for range 2 { // the second replaces the first
		l, err := Listen("unix", dir, "s")
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			if c, err := l.Accept(); err == nil {
				fmt.Fprint(c, "hello")
				c.Close()
			}
		}()
		c, err := Dial(t.Context(), "unix", dir, "s")
		if err != nil {
			t.Fatal(err)
		}
		if b, _ := io.ReadAll(c); string(b) != "hello" {
			t.Errorf("got %q", b)
		}
		c.Close()
		l.Close()
	}
}
