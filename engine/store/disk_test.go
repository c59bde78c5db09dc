package store_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"orch/engine/store"
	"orch/internal/testneed"
)

// A disk that is full, and then has room again.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	both(t, func(t *testing.T, config func(dir string) store.Config) {
		dir := small(t, "4m")
		ballast := filepath.Join(dir, "ballast")
		s := lead(t, config(filepath.Join(dir, "data")))
		propose(t, s, names("before", 10)...)
		fill(t, ballast)

		acknowledged := map[string]bool{}
		var refused error
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		for i := 0; refused == nil; i++ { // free pages in the file take some yet
			name := fmt.Sprintf("full%04d", i)
			c := putNode(name)
			c.GetPutNode().StatusReason = strings.Repeat("x", 10_000)
			if _, refused = s.Propose(ctx, c); refused == nil {
				acknowledged[name] = true
			}
		}
		if !strings.Contains(refused.Error(), "no space left on device") ||
			!strings.Contains(refused.Error(), "continues once writes succeed") {
			t.Errorf("got %q", refused)
		}
		if _, err := s.Propose(ctx, putNode("refused")); err == nil || ctx.Err() != nil {
			t.Errorf("while the disk is full: %v, want a refusal that doesn't wait for room", err)
		}
		if err := os.Remove(ballast); err != nil {
			t.Fatal(err)
		}
		eventually(t, func() bool { _, err := s.Propose(ctx, putNode("after")); return err == nil })
		check := func() {
			t.Helper()
			for name := range acknowledged {
				if s.View().Node(name) == nil {
					t.Errorf("%s was acknowledged and is lost", name)
				}
			}
			if s.View().Node("before009") == nil || s.View().Node("after") == nil {
				t.Error("what was written before or after is lost")
			}
		}
		check()
		shut(t, s)
		s = lead(t, config(filepath.Join(dir, "data")))
		defer shut(t, s)
		check()
	})
}

// small mounts a small file system.
func small(t *testing.T, size string) string {
	t.Helper()
	dir := t.TempDir()
	err := syscall.Mount("orch-test", dir, "tmpfs", 0, "size="+size)
	testneed.That(t, "the right to mount a tmpfs", err)
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	return dir
}

func fill(t *testing.T, path string) {
	t.Helper()
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for _, size := range []int{64 << 10, 4096, 1} {
		for block := make([]byte, size); ; {
			if _, err := f.Write(block); errors.Is(err, syscall.ENOSPC) {
				break
			} else if err != nil {
				t.Fatal(err)
			}
		}
	}
}
