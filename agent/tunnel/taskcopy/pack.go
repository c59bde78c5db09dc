package taskcopy

import (
	"archive/tar"
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"
	"time"
)

// bufferSize is the size of reads and writes of archives, whose own blocks are tiny.
const bufferSize = 64 << 10

// Source is a file, a folder or a symbolic link to be copied.
type Source struct {
	path string
	fs.FileInfo
}

// Find returns the source at a path. If that is a symbolic link, the link itself is the source, unless follow is set or
// the path ends with a slash.
func Find(path string, follow bool) (Source, error) {
	info, err := os.Lstat(path)
	at := Target{Path: path}
	if err == nil && follow {
		if at, err = Stat(path); err != nil {
			return Source{}, err
		}
		info, err = os.Lstat(at.Path)
	}
	switch {
	case err != nil:
		return Source{}, plain(at.Path, err)
	case !isCopied(info):
		return Source{}, fmt.Errorf("%s is neither a folder nor a regular file", path)
	}
	return Source{at.Path, info}, nil
}

// isCopied reports whether a file means anything elsewhere. Sockets, pipes and devices don't.
func isCopied(info fs.FileInfo) bool { return info.Mode().Type()&^(fs.ModeDir|fs.ModeSymlink) == 0 }

// Pack writes the source as a tar archive in which it has this name. "" leaves out the entry of the folder itself.
// After an error, the archive lacks its end marker.
func (s Source) Pack(w io.Writer, name string) error {
	buffer := bufio.NewWriterSize(w, bufferSize)
	p := packer{tar.NewWriter(buffer), map[inode]string{}}
	if err := p.add(s.path, name, s.FileInfo); err != nil {
		return err
	}
	if err := p.Close(); err != nil {
		return err
	}
	return buffer.Flush()
}

type packer struct {
	*tar.Writer
	linked map[inode]string // the first name of each file that has several
}

type inode struct{ device, number uint64 }

// numericOwner keeps package tar from looking up users, which would read files of the task.
type numericOwner struct{ fs.FileInfo }

func (numericOwner) Uname() (string, error) { return "", nil }
func (numericOwner) Gname() (string, error) { return "", nil }

// header writes an entry's header. link is the target of a symbolic link or, for a regular file, of a hard link.
func (p packer) header(name, link string, info fs.FileInfo) error {
	h, err := tar.FileInfoHeader(numericOwner{info}, link)
	if err != nil {
		return err
	}
	h.Name = name
	h.ModTime = h.ModTime.Truncate(time.Second) // package tar would round it, perhaps into the future
	if link != "" && info.Mode().IsRegular() {
		h.Typeflag = tar.TypeLink
		h.Linkname = link
		h.Size = 0
	}
	return p.WriteHeader(h)
}

func (p packer) add(path, name string, info fs.FileInfo) error {
	switch {
	case info.IsDir():
		return p.addFolder(path, name, info)
	case info.Mode().IsRegular():
		return p.addFile(path, name)
	}
	link, err := os.Readlink(path)
	if err != nil {
		return plain(path, err)
	}
	return p.header(name, link, info)
}

func (p packer) addFolder(path, name string, info fs.FileInfo) error {
	entries, err := os.ReadDir(path)
	if err != nil {
		return plain(path, err)
	}
	if name != "" {
		name += "/"
		if err := p.header(name, "", info); err != nil {
			return err
		}
	}
	for _, e := range entries {
		inside := Join(path, e.Name())
		info, err := e.Info()
		if err = plain(inside, err); err == nil && isCopied(info) {
			err = p.add(inside, name+e.Name(), info)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // a running program may have deleted it meanwhile
			return err
		}
	}
	return nil
}

func (p packer) addFile(path, name string) error {
	// A task may replace the file at any time, so only what is open counts.
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return plain(path, err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return plain(path, err)
	}
	if !info.Mode().IsRegular() {
		return fmt.Errorf("%s was replaced while it was copied: try again", path)
	}
	if st := info.Sys().(*syscall.Stat_t); st.Nlink > 1 {
		id := inode{uint64(st.Dev), st.Ino} // Dev is an int32 on macOS
		if first, ok := p.linked[id]; ok {
			return p.header(name, first, info)
		}
		p.linked[id] = name
	}
	if err := p.header(name, "", info); err != nil {
		return err
	}
	if _, err = io.CopyN(p, f, info.Size()); errors.Is(err, io.EOF) {
		return fmt.Errorf("%s has shrunk while it was copied: try again", path)
	}
	return err
}
