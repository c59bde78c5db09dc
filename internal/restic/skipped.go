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
	dir           string
	gone, anyElse bool
}

// onlyGone reports whether files were left out, and all because they had been deleted since restic listed them.
func (s *skippedFiles) onlyGone() bool { return s.gone && !s.anyElse }

// take is a call.take for the messages about files that are gone.
func (s *skippedFiles) take(line []byte) bool {
	var m message
	if json.Unmarshal(line, &m); m.Type != "error" {
		return false
	}
	if m.During == "scan" { // it only estimates the size
		return true
	}
	isGone := strings.HasSuffix(m.reason(), syscall.ENOENT.Error()) && !strings.Contains(m.reason(), "could be damaged")
	if m.reason() == "" && !strings.ContainsRune(m.Item, utf8.RuneError) { // JSON mangles names that aren't UTF-8
		if !filepath.IsAbs(m.Item) {
			m.Item = filepath.Join(s.dir, m.Item)
		}
		_, err := os.Lstat(m.Item)
		isGone = errors.Is(err, fs.ErrNotExist)
	}
	s.gone, s.anyElse = s.gone || isGone, s.anyElse || !isGone
	return isGone
}
