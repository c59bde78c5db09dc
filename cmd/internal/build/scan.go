package build

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"orch/cmd/internal/keyfiles"
)

// An entry is a file, folder or link that a build can read.
type entry struct {
	file     string // absolute
	path     string // in its context
	mode     fs.FileMode
	content  string // the hash of a file, or the target of a link
	size     int64  // of a file
	modified int64  // of a file, in Unix nanoseconds
	isParent bool   // it is an ignored folder, but something in it isn't ignored
	isOwnKey bool   // it is a file with keys that orch has written
}

// A scanner lists contexts. It reads each file once, however often it lists it.
type scanner struct {
	files  map[string]entry
	buffer []byte
}

func newScanner() *scanner {
	return &scanner{files: map[string]entry{}, buffer: make([]byte, keyfiles.HeadSize)}
}

// list appends what is in a folder of the context at root, sorted by name.
func (s *scanner) list(ctx context.Context, all []entry, root string, folder entry, rules filters) ([]entry, error) {
	children, err := os.ReadDir(filepath.Join(root, folder.path))
	if folder.isParent && errors.Is(err, fs.ErrPermission) { // Docker can't read it either
		return all, nil
	} else if err != nil {
		return nil, err
	}
	for _, child := range children {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		path := filepath.Join(folder.path, child.Name())
		isIgnored, inner, err := rules.match(path)
		switch {
		case err != nil:
			return nil, err
		case isIgnored && !child.IsDir():
			continue
		case isIgnored && !rules.hasExceptionIn(path): // a rule such as "!docs/api" would need a look inside
			continue
		case child.Type() == fs.ModeSocket: // an archive can't hold it
			continue
		}
		e, err := s.describe(filepath.Join(root, path), child)
		if err != nil {
			return nil, err
		}
		e.path, e.isParent = path, isIgnored
		all = append(all, e)
		if child.IsDir() {
			count := len(all)
			if all, err = s.list(ctx, all, root, e, inner); err != nil {
				return nil, err
			}
			if isIgnored && len(all) == count {
				all = all[:count-1] // no exception has matched in the ignored folder, so it is left out as well
			}
		}
	}
	return all, nil
}

func (s *scanner) describe(file string, d fs.DirEntry) (entry, error) {
	switch d.Type() {
	case 0: // a regular file
		return s.read(file)
	case fs.ModeSymlink: // its permissions have no effect, and differ between systems
		target, err := os.Readlink(file)
		return entry{file: file, mode: fs.ModeSymlink, content: target}, err
	}
	info, err := d.Info()
	if err != nil {
		return entry{}, err
	}
	return entry{file: file, mode: info.Mode()}, nil
}

// read returns the entry of a regular file. It follows links.
func (s *scanner) read(path string) (entry, error) {
	if e, ok := s.files[path]; ok {
		return e, nil
	}
	file, err := os.Open(path)
	if err != nil {
		return entry{}, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return entry{}, err
	}
	n, err := io.ReadFull(file, s.buffer)
	if err != nil && err != io.EOF && err != io.ErrUnexpectedEOF { // those two only say that the file is shorter
		return entry{}, err
	}
	isOwnKey := keyfiles.IsOwn(s.buffer[:n])
	content := sha256.New()
	content.Write(s.buffer[:n])
	// File.WriteTo would allocate its own buffer.
	if _, err := io.CopyBuffer(content, struct{ io.Reader }{file}, s.buffer); err != nil {
		return entry{}, err
	}
	s.files[path] = entry{
		file: path, mode: info.Mode(), content: string(content.Sum(nil)),
		size: info.Size(), modified: info.ModTime().UnixNano(), isOwnKey: isOwnKey,
	}
	return s.files[path], nil
}
