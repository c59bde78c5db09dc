package clients

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"orch/internal/testneed"
)

// What ssh says last is printed before the connection's end is known: the program may exit then.
func TestLastWordsOfSSH(t *testing.T) {
	dir := t.TempDir()
	script := "#!/bin/sh\nexec >&-\nsleep 0.2\necho refused >&2\n"
	if err := os.WriteFile(filepath.Join(dir, "ssh"), []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
	testneed.Programs(t, "sleep")
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	stderr := os.Stderr
	os.Stderr = w
	defer func() { os.Stderr = stderr }()
	c, err := dialSSH("ssh://nowhere")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("read: %v", err)
	}
	w.Close()
	if said, err := io.ReadAll(r); err != nil || string(said) != "refused\n" {
		t.Errorf("printed before the end: %q, %v", said, err)
	}
}
