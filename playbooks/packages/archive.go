package packages

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
)

// Pack returns the content as a gzipped tar file. The same content always gives the same bytes.
func Pack(c Content) []byte {
	var out bytes.Buffer
	z := gzip.NewWriter(&out)
	t := tar.NewWriter(z)
	for _, name := range c.Paths() {
		header := &tar.Header{Name: name, Mode: 0o644, Size: int64(len(c[name])), Typeflag: tar.TypeReg}
		if err := t.WriteHeader(header); err != nil {
			panic("packages: " + err.Error()) // the header is valid, and a buffer takes all
		}
		_, _ = t.Write(c[name]) // a buffer takes all
	}
	_ = t.Close()
	_ = z.Close()
	return out.Bytes()
}

// maxStream is how many bytes of a tar file Unpack reads, with files that don't belong to the package.
const maxStream = 4 * MaxContent

// Layout says where an archive has the files of its package.
type Layout int

// The layouts of archives.
const (
	AtTop        Layout = iota // the files are at the top, as Pack writes them
	MaybeWrapped               // if all files are in one folder, as in GitHub's archives, that folder is the package
)

// Unpack reads a package from a tar file, which may be gzipped. Links and other special files are refused.
func Unpack(r io.Reader, layout Layout) (Content, error) {
	all, err := readArchive(r)
	if err != nil {
		return nil, err
	}
	top := ""
	if layout == MaybeWrapped {
		top = onlyFolder(all)
	}
	c := Content{}
	for name, b := range all {
		name = strings.TrimPrefix(name, top)
		if !IsIgnored(name) {
			c[name] = b
		}
	}
	return c, nil
}

// readArchive returns the files of an archive, except for hidden ones.
func readArchive(r io.Reader) (Content, error) {
	r, err := unzipped(r)
	if err != nil {
		return nil, err
	}
	limited := &io.LimitedReader{R: r, N: maxStream}
	all := &Builder{}
	for files := tar.NewReader(limited); ; {
		h, err := files.Next()
		if limited.N <= 0 { // this comes first, because reaching the limit can look like the end of the archive
			return nil, fmt.Errorf("the archive is larger than %d MiB", maxStream>>20)
		}
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, fmt.Errorf("the archive is corrupt: %w", err)
		}
		name := path.Clean(h.Name)
		// A path such as ../x starts with a dot too, but it must be refused rather than skipped.
		isHidden := hasHiddenPart(name) && !strings.HasPrefix(name, "..")
		if h.Typeflag == tar.TypeXGlobalHeader || h.Typeflag == tar.TypeDir || isHidden {
			continue
		}
		if h.Typeflag == tar.TypeSymlink || h.Typeflag == tar.TypeLink {
			return nil, fmt.Errorf("%q is a link to %q: a package has only regular files", h.Name, h.Linkname)
		}
		if h.Typeflag != tar.TypeReg {
			return nil, fmt.Errorf("%q is a special file: a package has only regular files", h.Name)
		}
		if _, twice := all.Content[name]; twice {
			return nil, fmt.Errorf("%q is in the archive twice", h.Name)
		}
		if err := all.Add(name, files); err != nil {
			return nil, err
		}
	}
	return all.Content, nil
}

func unzipped(r io.Reader) (io.Reader, error) {
	start := make([]byte, 2)
	n, err := io.ReadFull(r, start)
	if err != nil {
		return nil, errors.New("the archive is empty")
	}
	r = io.MultiReader(bytes.NewReader(start[:n]), r)
	if start[0] != 0x1f || start[1] != 0x8b { // gzip's magic number (RFC 1952)
		return r, nil
	}
	z, err := gzip.NewReader(r)
	if err != nil {
		return nil, fmt.Errorf("the archive is corrupt: %w", err)
	}
	return z, nil
}

// onlyFolder returns the folder that has all files, with a slash, or "".
func onlyFolder(c Content) string {
	top := ""
	for name := range c {
		folder, _, ok := strings.Cut(name, "/")
		if !ok {
			return "" // this file is in no folder
		}
		if top != "" && folder+"/" != top {
			return ""
		}
		top = folder + "/"
	}
	return top
}
