package build

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
)

// A stamp identifies the inputs of a build at one moment.
type stamp struct {
	// source is the hash of all that decides the image: the Dockerfile, the target, the arguments, the ids of secrets,
	// the ignore rules, and the paths, contents, link targets and executable bits in the context. Times, owners and
	// other permissions are left out, so that every clone has the same one. Changing its format rebuilds every image.
	source string
	// times is the hash of the files' times of modification. It reveals a change that was undone during a build.
	times string
}

// scan reads the inputs.
func (in *inputs) scan(ctx context.Context) (stamp, error) {
	rules, err := in.filters()
	if err != nil {
		return stamp{}, err
	}
	s := &scanner{root: in.context, source: sha256.New(), times: sha256.New(), buffer: make([]byte, 64<<10)}
	s.add("target", in.spec.Target)
	for _, name := range slices.Sorted(maps.Keys(in.spec.Args)) {
		s.add("arg", name, in.spec.Args[name])
	}
	for _, secret := range in.spec.Secrets {
		s.add("secret", secret.Id)
	}
	for _, f := range rules {
		s.add("rules")
		for _, p := range f.rules.Patterns() {
			s.add("rule", p.String(), fmt.Sprint(p.Exclusion()))
		}
	}
	content, _, err := s.read(in.dockerfile)
	if err != nil {
		return stamp{}, err
	}
	s.add("dockerfile", content)
	if err := s.addFolder(ctx, ".", false, rules); errors.Is(err, fs.ErrPermission) {
		return stamp{}, fmt.Errorf("%w; if the image doesn't need it, add it to %s", err, in.ignoreFiles()[0])
	} else if err != nil {
		return stamp{}, err
	}
	return stamp{source: fmt.Sprintf("context:%x", s.source.Sum(nil)), times: string(s.times.Sum(nil))}, nil
}

type scanner struct {
	root          string
	source, times hash.Hash
	buffer        []byte
}

// add hashes a record. Each field carries its length, so no two lists of records are alike.
func (s *scanner) add(fields ...string) {
	for _, field := range fields {
		fmt.Fprintf(s.source, "%d:%s", len(field), field)
	}
	fmt.Fprintln(s.source)
}

// addFolder hashes what is in a folder of the context, sorted by name.
func (s *scanner) addFolder(ctx context.Context, folder string, isIgnored bool, rules filters) error {
	entries, err := os.ReadDir(filepath.Join(s.root, folder))
	if isIgnored && errors.Is(err, fs.ErrPermission) { // Docker can't read it either
		return nil
	} else if err != nil {
		return err
	}
	for _, entry := range entries {
		if err := ctx.Err(); err != nil {
			return err
		}
		path := filepath.Join(folder, entry.Name())
		isIgnored, children, err := rules.match(path)
		if err == nil && !isIgnored {
			err = s.addEntry(path, entry.Type())
		}
		if err == nil && entry.IsDir() && (!isIgnored || rules.hasExceptionIn(path)) {
			err = s.addFolder(ctx, path, isIgnored, children)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *scanner) addEntry(path string, kind fs.FileMode) error {
	switch file := filepath.Join(s.root, path); kind {
	case fs.ModeDir:
		s.add("folder", path)
	case fs.ModeSymlink:
		target, err := os.Readlink(file)
		s.add("link", path, target)
		return err
	case 0:
		content, mode, err := s.read(file)
		s.add("file", path, content, fmt.Sprint(mode&0o100 != 0))
		return err
	case fs.ModeSocket: // an archive can't hold it
	default:
		s.add("special", path, kind.String())
	}
	return nil
}

// read returns the hash of a file's content, and its mode.
func (s *scanner) read(path string) (string, fs.FileMode, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", 0, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return "", 0, err
	}
	fmt.Fprintln(s.times, info.ModTime().UnixNano())
	content := sha256.New()
	_, err = io.CopyBuffer(content, struct{ io.Reader }{file}, s.buffer) // File.WriteTo would allocate its own buffer
	return string(content.Sum(nil)), info.Mode(), err
}
