// Package imagearchive reads and writes archives of container images: both layouts of `docker save`, and OCI archives.
// See the Docker Image Specification v1.3 (moby/docker-image-spec) and image-layout.md of the OCI Image Specification.
package imagearchive

import (
	"archive/tar"
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

const (
	// maxEntries is how many files an archive may have.
	maxEntries = 100_000
	// linkDepth is how many links may lead to a file. `docker save` links a repeated layer to its first copy.
	linkDepth = 8
	// tarBlock is the size of a header in a tar file.
	tarBlock = 512
)

// Archive is an open archive. Its layers may be read concurrently.
type Archive struct {
	Images []*Image // without attestations, and without platforms whose content is missing

	file    *os.File
	entries map[string]entry
}

// entry is the place of a file in the archive, or a link to another one.
type entry struct {
	offset, size int64
	link         string
}

// Image is an image in an archive.
type Image struct {
	Config
	layers []*io.SectionReader
}

// Read copies an archive, which may be compressed, to a file in dir, and opens that. The file is needed because the
// list of images comes last. It has no name, so it disappears with Close or with the process.
func Read(r io.Reader, dir string) (*Archive, error) {
	plain, err := decompress(r)
	if err != nil {
		return nil, explain(err)
	}
	defer plain.Close()
	file, err := os.CreateTemp(dir, "image-*.tar")
	if err != nil {
		return nil, err
	}
	a := &Archive{file: file, entries: map[string]entry{}}
	if err = os.Remove(file.Name()); err == nil {
		err = a.read(plain)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return a, nil
}

// Close frees the archive's file.
func (a *Archive) Close() error { return a.file.Close() }

func (a *Archive) read(r io.Reader) error {
	size, err := io.Copy(a.file, r)
	if err != nil {
		return explain(err)
	}
	if size == 0 {
		return errors.New("not an image archive: it is empty")
	}
	err = a.index(io.NewSectionReader(a.file, 0, size))
	switch {
	case errors.Is(err, tar.ErrHeader) && len(a.entries) == 0, err != nil && size < tarBlock:
		head := make([]byte, min(size, 40))
		_, _ = a.file.ReadAt(head, 0) // only for the message
		return fmt.Errorf("not an image archive: expected a tar file, plain or compressed with gzip or zstd, "+
			"but it starts with %q", head)
	case err != nil:
		return explain(err)
	}
	a.Images, err = a.images()
	return err
}

// explain words an error that occurred while reading an archive.
func explain(err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("the image archive is truncated")
	}
	return fmt.Errorf("cannot read the image archive: %w", err)
}

func (a *Archive) index(content *io.SectionReader) error {
	for files := tar.NewReader(content); len(a.entries) <= maxEntries; {
		h, err := files.Next()
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		switch name := path.Clean(h.Name); h.Typeflag {
		case tar.TypeReg:
			offset, _ := content.Seek(0, io.SeekCurrent) // it can't fail
			a.entries[name] = entry{offset: offset, size: h.Size}
		case tar.TypeSymlink:
			a.entries[name] = entry{link: path.Join(path.Dir(name), h.Linkname)}
		case tar.TypeLink:
			a.entries[name] = entry{link: path.Clean(h.Linkname)}
		}
	}
	return fmt.Errorf("it has more than %d files", maxEntries)
}

// open returns a file of the archive, or nil.
func (a *Archive) open(name string) *io.SectionReader {
	e, found := a.entries[path.Clean(name)]
	for range linkDepth {
		if found && e.link == "" {
			return io.NewSectionReader(a.file, e.offset, e.size)
		}
		e, found = a.entries[e.link]
	}
	return nil
}

// LayerSize returns how many bytes a layer takes in the archive, where it may be compressed.
func (i *Image) LayerSize(n int) int64 { return i.layers[n].Size() }

// OpenLayer returns the uncompressed content of the layer with DiffIDs[n]. It doesn't check the hash. If the layer
// isn't compressed in the archive, the result is also an io.Seeker.
func (i *Image) OpenLayer(n int) (io.ReadCloser, error) {
	content, _, err := i.OpenLayerCounted(n)
	return content, err
}

// OpenLayerCounted is like OpenLayer. Between reads, position returns how much of LayerSize has been consumed.
func (i *Image) OpenLayerCounted(n int) (content io.ReadCloser, position func() int64, err error) {
	stored := io.NewSectionReader(i.layers[n], 0, i.layers[n].Size())
	content, err = openLayer(stored)
	return content, func() int64 {
		offset, _ := stored.Seek(0, io.SeekCurrent) // it can't fail
		return offset
	}, err
}

func openLayer(content *io.SectionReader) (io.ReadCloser, error) {
	head := make([]byte, len(zstdMagic))
	if _, err := content.ReadAt(head, 0); err != nil && err != io.EOF {
		return nil, err
	}
	if bytes.HasPrefix(head, gzipMagic) || bytes.HasPrefix(head, zstdMagic) {
		return decompress(content)
	}
	return section{content}, nil
}

type section struct{ *io.SectionReader }

func (section) Close() error { return nil }

var gzipMagic, zstdMagic = []byte{0x1f, 0x8b, 0x08}, []byte{0x28, 0xb5, 0x2f, 0xfd}

// decompress returns the content of a stream that is compressed with gzip, with zstd, or not at all.
func decompress(r io.Reader) (io.ReadCloser, error) {
	buffered := bufio.NewReaderSize(r, 64<<10)
	head, err := buffered.Peek(len(zstdMagic))
	switch {
	case err != nil && err != io.EOF:
		return nil, err
	case bytes.HasPrefix(head, gzipMagic):
		return gzip.NewReader(buffered)
	case bytes.HasPrefix(head, zstdMagic):
		d, err := zstd.NewReader(buffered, zstd.WithDecoderConcurrency(1))
		if err != nil {
			return nil, err
		}
		return d.IOReadCloser(), nil
	}
	return io.NopCloser(buffered), nil
}
