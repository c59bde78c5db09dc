// Package copier makes one folder equal to another over a stream, and writes and unpacks folders as tar archives.
//
// A pass is one call of [Send] and one of [Receive] at the two ends of a duplex stream. It keeps numeric owners, modes,
// modification times, extended attributes, hard and symbolic links, special files and holes. A process that isn't root
// can't give files away, so what it writes belongs to its own user. Nothing outside the folder is read or changed,
// whatever the folder, the stream or the archive contains. DESIGN.md has the protocol and the reasons.
//
// The source sends a list of its entries, the target answers each, and the source then sends the entry's body: the
// blocks that differ, and its attributes. The last pass is the one that runs after all writers have stopped. A stamp is
// a hash of what stat says about a file. A file is settled if any later change to it is sure to change its stamp.
package copier

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Stats is the progress or the result of a pass, an archive or a measurement.
type Stats struct {
	Size    uint64 // bytes of the source's files, without holes; hard links count once
	Files   uint64 // entries of all types below the folder
	Read    uint64 // bytes of the files that had to be compared or copied
	Sent    uint64 // bytes that differed
	Cloned  uint64 // bytes of the files that were cloned instead
	Done    uint64 // bytes of Size that are dealt with
	Changed uint64 // files that changed or vanished while they were read
}

// addArchived counts bytes of an archive. Unlike a pass, an archive skips nothing.
func (s *Stats) addArchived(size uint64) {
	s.Size += size
	s.Read = s.Size
	s.Sent = s.Size
	s.Done = s.Size
}

// failure says what could not be done with a file, or returns nil if err is nil.
func failure(verb, path string, err error) error {
	if err == nil {
		return nil
	}
	path = filepath.Clean(path)
	if inner, ok := err.(*fs.PathError); ok {
		err = inner.Err
	}
	if errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) {
		return fmt.Errorf("cannot %s %q: the disk is full (%w); free some space and try again", verb, path, err)
	}
	return fmt.Errorf("cannot %s %q: %w", verb, path, err)
}

// errReplaced means that a name has come to stand for another file since it was listed.
var errReplaced = errors.New("it was replaced")

// isGone reports whether an error comes from a file that was deleted or replaced after it was listed.
func isGone(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ESTALE) || errors.Is(err, errReplaced)
}
