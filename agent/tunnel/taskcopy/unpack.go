package taskcopy

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
)

// Owners says who gets the files of an archive. With the zero value, the user who extracts it does.
type Owners struct {
	Keep bool   `json:"keep,omitempty"` // each file gets the owner that the archive names
	All  *Owner `json:"all,omitempty"`
}

// Owner is a user and a group.
type Owner struct{ UID, GID int }

// Of returns the owner for an entry, or nil if it needs no change.
func (o Owners) Of(h *tar.Header) *Owner {
	if o.Keep {
		return &Owner{h.Uid, h.Gid}
	}
	return o.All
}

// Extract extracts an operator's archive into a folder of a task.
func Extract(r io.Reader, dir string, owners Owners) error {
	s, err := newStage(dir, owners, true)
	if err != nil {
		return err
	}
	return s.end(each(r, s.add))
}

// Receive extracts a task's archive of one file or folder, whose name is name, at the path to. The archive may be
// hostile: nothing is written but the copy itself.
func Receive(r io.Reader, name, to string, owners Owners) error {
	target, err := Stat(to)
	if err != nil {
		return err
	}
	if strings.HasPrefix(to, "/dev/std") { // a link to whatever it is redirected to
		target.Kind = Special
	}
	target.Path = to // a link to a file is replaced, not followed: an earlier copy may have put it there
	var s *stage
	var as string
	err = each(r, func(h *tar.Header, content io.Reader) (err error) {
		if s == nil { // only the first entry tells whether a file or a folder is copied, and so where it goes
			var dir string
			if dir, as, err = target.Place(name, name == "." || h.Typeflag == tar.TypeDir); err != nil {
				return err
			}
			if s, err = newStage(dir, owners, false); err != nil {
				return err
			}
		}
		if err := Rebase(h, name, as); err != nil {
			return err
		}
		return s.add(h, content)
	})
	switch {
	case s != nil:
		return s.end(err)
	case err == nil:
		return errors.New("the archive is empty")
	}
	return err
}

// needFolder returns an error unless dir is a folder.
func needFolder(dir string) error {
	info, err := os.Stat(dir)
	isFile := err == nil && !info.IsDir()
	if isFile || errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("there is no folder %s: create it first", dir)
	}
	return plain(dir, err)
}
