package logfile

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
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

func TestSlowFollowerReadsAllKeptFiles(t *testing.T) {
	for written, want := range map[string]string{"a": "a", "ab": "ab", "abc": "abc", "abcde": "acde"} {
		path := filepath.Join(t.TempDir(), "log")
		w, err := Open(path)
		require.NoError(t, err)
		w.maxSize = 2 // each line gets a file
		first, err := os.Open(path)
		require.NoError(t, err)
		for _, letter := range []byte(written) {
			_, err := w.Write([]byte{letter, '\n'})
			require.NoError(t, err)
		}
		require.NoError(t, w.Close())
		got := ""
		r := Reader{Path: path, Growing: func() bool { return false }}
		require.NoError(t, r.follow(t.Context(), first, &splitter{entry: func(entry []byte) error {
			got += string(entry)
			return nil
		}}))
		require.Equal(t, want, got)
	}
}
