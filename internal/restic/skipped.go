package restic

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"unicode/utf8"
)

// skippedFiles sorts the files that a backup of a folder in use has left out.
type skippedFiles struct {
	dir     string
	gone    bool // a file was deleted after restic had listed it
	anyElse bool // a file was left out for another reason
}

// onlyGone reports whether files were left out, and all because they had been deleted since restic listed them.
func (s *skippedFiles) onlyGone() bool { return s.gone && !s.anyElse }

// take is a call.take for the messages about files that are gone.
func (s *skippedFiles) take(line []byte) bool {
	var m message
	_ = json.Unmarshal(line, &m) // A field of an unexpected type leaves the others usable.
	if m.Type != "error" {
		return false
	}
	if m.During == "scan" { // it only estimates the size
		return true
	}
	if s.isGone(m) {
		s.gone = true
		return true
	}
	s.anyElse = true
	return false
}

// isGone reports whether an error of restic is about a file that was deleted from the folder.
func (s *skippedFiles) isGone(m message) bool {
	if reason := m.reason(); reason != "" {
		// With "could be damaged", the missing file is one of the repository.
		return strings.HasSuffix(reason, syscall.ENOENT.Error()) && !strings.Contains(reason, "could be damaged")
	}
	// restic 0.14 often gives no reason, so the file is looked up. But JSON mangles names that aren't UTF-8, and such
	// a file would always seem to be gone.
	if strings.ContainsRune(m.Item, utf8.RuneError) {
		return false
	}
	path := m.Item
	if !filepath.IsAbs(path) {
		path = filepath.Join(s.dir, path)
	}
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}
