package e2e

import (
	"os"
	"path/filepath"

	"orch/internal/testneed"
)

// DetectRaces replaces the world's orch by one that is built with the race detector, and fails the test if any of its
// processes reports a data race. It must be called before a daemon starts.
func (w *World) DetectRaces() {
	w.Helper()
	testneed.Programs(w.T, "gcc")
	Must(w.T, os.Remove(w.Program()))
	Must(w.T, build(w.Program(), "CGO_ENABLED=1", "-race", "-ldflags=-s -w"))
	reports := filepath.Join(w.Dir, "race")
	// Commands inherit it, as do the daemons and helpers that they start. By default each waits 1 s at its exit.
	w.Setenv("GORACE", "atexit_sleep_ms=0 log_path="+reports)
	w.Cleanup(func() {
		found, err := filepath.Glob(reports + ".*")
		Must(w.T, err)
		for _, path := range found {
			w.Errorf("orch has a data race:\n%s", Read(w.T, path))
		}
	})
}
