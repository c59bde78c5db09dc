package taskcopy

import (
	"archive/tar"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"

	"golang.org/x/sys/unix"
)

// stage is an archive that is being extracted. Files and links have temporary names until the end, so no entry can be
// written through a link of the same archive.
type stage struct {
	dir    string
	owners Owners
	// trusted is set for an operator's archive. It may pass through existing links to folders, and set the setuid bit.
	trusted bool

	files   []stagedFile
	staged  map[string]string // the temporary paths of files, by name
	folders []*stagedFolder   // parents first
	entered map[string]*stagedFolder
}

type stagedFile struct{ temporary, path string }

type stagedFolder struct {
	path   string
	before fs.FileInfo // nil: it was created
	header *tar.Header // nil: the archive has no entry for it
	suffix string      // makes path name the folder itself, if it is a link
}

func newStage(dir string, owners Owners, trusted bool) (*stage, error) {
	s := &stage{
		dir: dir, owners: owners, trusted: trusted,
		staged: map[string]string{}, entered: map[string]*stagedFolder{".": {}},
	}
	return s, needFolder(dir)
}

// add stages an entry whose name is clean and local.
func (s *stage) add(h *tar.Header, content io.Reader) error {
	switch h.Typeflag {
	case tar.TypeDir:
		f, err := s.enter(h.Name)
		if err == nil {
			f.header = h
		}
		return err
	case tar.TypeReg, tar.TypeGNUSparse, tar.TypeSymlink, tar.TypeLink:
		return s.addFile(h, content)
	}
	return nil // pipes and devices mean nothing elsewhere
}

// enter makes sure that a folder and its parents exist and can be written.
func (s *stage) enter(name string) (*stagedFolder, error) {
	if f := s.entered[name]; f != nil {
		return f, nil
	}
	if _, err := s.enter(path.Dir(name)); err != nil {
		return nil, err
	}
	f := &stagedFolder{path: Join(s.dir, name)}
	info, err := os.Lstat(f.path)
	if err == nil && info.Mode()&fs.ModeSymlink != 0 && s.trusted {
		if err := s.owners.All.checkLinks(f.path); err != nil {
			return nil, err
		}
		info, err = os.Stat(f.path)
		f.suffix = "/."
	}
	_, isFileInArchive := s.staged[name]
	isFileOnDisk := err == nil && !info.IsDir()
	switch {
	case isFileInArchive, isFileOnDisk:
		return nil, fmt.Errorf("%s is a file or a link, and a folder can't replace it", f.path)
	case errors.Is(err, fs.ErrNotExist):
		err = os.Mkdir(f.path, 0o700)
	case err == nil:
		f.before = info
		if isReadOnly(info) { // an earlier copy may have left it so
			_ = os.Chmod(f.path, info.Mode()|0o700) // if it isn't ours, writing into it will say so
		}
	}
	if err != nil {
		return nil, plain(f.path, err)
	}
	s.folders = append(s.folders, f)
	s.entered[name] = f
	return f, nil
}

func isReadOnly(folder fs.FileInfo) bool { return folder.Mode()&0o700 != 0o700 }

func (s *stage) addFile(h *tar.Header, content io.Reader) error {
	if _, err := s.enter(path.Dir(h.Name)); err != nil {
		return err
	}
	f := stagedFile{
		temporary: Join(s.dir, path.Join(path.Dir(h.Name), ".orch-cp-"+rand.Text()[:12])),
		path:      Join(s.dir, h.Name),
	}
	old, err := os.Lstat(f.path)
	switch {
	case err == nil && old.IsDir():
		return fmt.Errorf("%s is a folder, and a file can't replace it", f.path)
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return plain(f.path, err)
	}
	s.files = append(s.files, f)
	switch h.Typeflag {
	case tar.TypeLink:
		first, ok := s.staged[h.Linkname]
		if !ok {
			return errOutside(h.Linkname)
		}
		// On macOS, os.Link would follow a symbolic link of the archive to a file outside of it.
		err = unix.Linkat(unix.AT_FDCWD, first, unix.AT_FDCWD, f.temporary, 0)
	case tar.TypeSymlink:
		if err = os.Symlink(h.Linkname, f.temporary); err == nil {
			err = setOwner(s.ownerFor(h, old), func(uid, gid int) error { return os.Lchown(f.temporary, uid, gid) })
		}
	default:
		err = s.write(f.temporary, h, s.ownerFor(h, old), content, old != nil)
	}
	s.staged[h.Name] = f.temporary
	if errors.Is(err, ErrIncomplete) {
		return err
	}
	return plain(f.path, err)
}

// write creates a file. One that replaces another is synced, so that a power failure leaves one of the two.
func (s *stage) write(path string, h *tar.Header, owner *Owner, content io.Reader, replaces bool) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	if _, err = io.Copy(f, content); err == nil {
		err = s.setAttributes(f, h, owner)
	}
	if err == nil && replaces {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// ownerFor returns the owner for an entry that replaces old, which may be nil. In a folder that the task's user can't
// write, a replaced file keeps its owner. Otherwise, copying over a file in /etc would let the task change it.
func (s *stage) ownerFor(h *tar.Header, old fs.FileInfo) *Owner {
	o := s.owners.Of(h)
	goesToTasksUser := o != nil && !s.owners.Keep
	if goesToTasksUser && old != nil && !o.mayWrite(Join(s.dir, path.Dir(h.Name))) {
		return ownerOf(old)
	}
	return o
}

// setOwner calls chown unless o is nil.
func setOwner(o *Owner, chown func(uid, gid int) error) error {
	if o == nil {
		return nil
	}
	if err := chown(o.UID, o.GID); err != nil {
		return fmt.Errorf("cannot change its owner to %d:%d: %w", o.UID, o.GID, errors.Unwrap(err))
	}
	return nil
}

// setAttributes sets a file's owner, mode and time. It takes an open file, as a task may put a link at its path.
func (s *stage) setAttributes(f *os.File, h *tar.Header, owner *Owner) error {
	if err := setOwner(owner, f.Chown); err != nil { // first, as it clears the setuid bit
		return err
	}
	mode := h.FileInfo().Mode()
	if !s.trusted && !s.owners.Keep {
		mode &^= fs.ModeSetuid | fs.ModeSetgid
	}
	if err := f.Chmod(mode); err != nil || h.ModTime.IsZero() {
		return err
	}
	at, err := unix.TimeToTimespec(h.ModTime)
	if err != nil {
		return err
	}
	return unix.UtimesNanoAt(unix.AT_FDCWD, f.Name(), []unix.Timespec{at, at}, unix.AT_SYMLINK_NOFOLLOW)
}

// end puts the files in their places, or removes them if the archive has failed. It returns the first error.
func (s *stage) end(failed error) error {
	for _, f := range s.files {
		if failed == nil {
			failed = plain(f.path, os.Rename(f.temporary, f.path))
		}
		os.Remove(f.temporary) // it also remains if it was a hard link to the file that it replaces
	}
	// Children come first: a folder must be empty to be removed, and its final mode may forbid entering it.
	for _, f := range slices.Backward(s.folders) {
		if failed == nil {
			failed = plain(f.path, s.finish(f))
		} else if f.before == nil {
			os.Remove(f.path)
		} else {
			f.restoreMode()
		}
	}
	return failed
}

// finish gives a folder its attributes. One that existed keeps its owner unless owners are to be kept.
func (s *stage) finish(f *stagedFolder) error {
	if f.before == nil { // the copy has created it
		h := f.header
		if h == nil { // the archive only has entries below it
			h = &tar.Header{Mode: 0o755, Uid: os.Geteuid(), Gid: os.Getegid()}
		}
		return s.setFolder(f, h, s.owners.Of(h))
	}
	if f.header == nil {
		f.restoreMode()
		return nil
	}
	if s.owners.Keep {
		return s.setFolder(f, f.header, s.owners.Of(f.header))
	}
	// This fails for the folder of another user, in which the copy is complete nevertheless.
	_ = s.setFolder(f, f.header, nil)
	return nil
}

// restoreMode takes back the permissions that enter has added to an existing folder.
func (f *stagedFolder) restoreMode() {
	if isReadOnly(f.before) {
		_ = os.Chmod(f.path, f.before.Mode())
	}
}

// setFolder sets the attributes of a folder, unless a link has taken its place.
func (s *stage) setFolder(f *stagedFolder, h *tar.Header, owner *Owner) error {
	dir, err := os.OpenFile(f.path+f.suffix, os.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	defer dir.Close()
	return s.setAttributes(dir, h, owner)
}
