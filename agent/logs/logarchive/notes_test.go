package logarchive

import (
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// The actors of running tasks use the notes before each step, also to stop them.
func TestNoteThatHangsBlocksNoOtherTask(t *testing.T) {
	n := openNotes(t.TempDir())
	running, next := Task{Key: Key{ID: "running"}}, Task{Key: Key{ID: "next"}}
	require.NoError(t, n.Expect(running))
	pipe := filepath.Join(n.dir, hash(next.ID)) // opening it blocks until it has a reader
	require.NoError(t, syscall.Mkfifo(pipe, 0o600))
	written := make(chan error)
	go func() { written <- n.Expect(next) }()
	for len(n.AllExpected()) < 2 {
		runtime.Gosched()
	}
	require.NoError(t, n.Expect(running))
	_, err := os.ReadFile(pipe)
	require.NoError(t, err)
	require.NoError(t, <-written)
}
