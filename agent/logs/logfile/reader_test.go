package logfile

import (
	"os"
	"path/filepath"
	"testing"
)

func TestFailedReadLeavesNoFileOpen(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(name(path, 1), name(path, 1)); err != nil { // not even root can open a loop
		t.Fatal(err)
	}
	if _, err := openAll(path); err == nil {
		t.Fatal("opened a link to itself")
	}
	descriptors, _ := filepath.Glob("/proc/self/fd/*")
	for _, fd := range descriptors {
		if target, _ := os.Readlink(fd); target == path {
			t.Errorf("%s is still open", path)
		}
	}
}
