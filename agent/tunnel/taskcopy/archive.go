package taskcopy

import (
	"archive/tar"
	"bufio"
	"errors"
	"fmt"
	"io"
	"path"
	"path/filepath"
	"strings"
)

// ErrIncomplete is the error of an archive that ends too early.
var ErrIncomplete = errors.New("the archive is incomplete, so nothing was changed")

// each calls do with the entries of an archive, whose names it has cleaned. It returns nil only if the archive has its
// end marker, and r has ended without an error.
func each(r io.Reader, do func(h *tar.Header, content io.Reader) error) error {
	buffer := bufio.NewReaderSize(r, bufferSize)
	t := tar.NewReader(endless{buffer})
	for {
		h, err := t.Next()
		switch {
		case errors.Is(err, io.EOF):
			// The sender may still report a failure after the end marker, so the input is read to its end.
			_, err = io.Copy(io.Discard, buffer)
			return err
		case errors.Is(err, tar.ErrHeader):
			return errors.New("this is not a tar archive")
		case err != nil:
			return err
		case h.Typeflag == tar.TypeXGlobalHeader:
			continue
		}
		if err := rename(h, clean); err != nil {
			return err
		}
		if err := do(h, t); err != nil {
			return err
		}
	}
}

// rename applies change to an entry's name and to the target of a hard link, which names another entry. The target of
// a symbolic link is content, and stays as it is.
func rename(h *tar.Header, change func(name string) (string, error)) (err error) {
	h.Name, err = change(h.Name)
	if err != nil {
		return err
	}
	if h.Typeflag == tar.TypeLink {
		h.Linkname, err = change(h.Linkname)
	}
	return err
}

// endless turns the end of its input into an error. Package tar accepts an archive that is cut off between two entries.
type endless struct{ io.Reader }

func (e endless) Read(p []byte) (int, error) {
	n, err := e.Reader.Read(p)
	if err == io.EOF {
		err = ErrIncomplete
	}
	return n, err
}

// clean returns an entry's name relative to the archive's root. Like tar, it drops leading slashes.
func clean(name string) (string, error) {
	local := path.Clean(strings.TrimLeft(name, "/"))
	if !filepath.IsLocal(local) {
		return "", errOutside(name)
	}
	return local, nil
}

func errOutside(name string) error {
	return fmt.Errorf("the archive has an entry %q outside of what is copied, so nothing was changed", name)
}

// Rebase renames an entry of an archive whose top file or folder is renamed: from "a" to "b", "a/x" becomes "b/x".
// It fails for an entry outside of from.
func Rebase(h *tar.Header, from, to string) error {
	return rename(h, func(name string) (string, error) {
		rest, hasPrefix := strings.CutPrefix(name+"/", from+"/")
		if !hasPrefix && from != "." { // all entries are inside ".", but their clean names don't start with it
			return "", errOutside(name)
		}
		return path.Join(to, rest), nil
	})
}

// Rewrite copies an archive and lets change modify each entry. It fails unless the archive is complete.
func Rewrite(w io.Writer, r io.Reader, change func(*tar.Header) error) error {
	buffer := bufio.NewWriterSize(w, bufferSize)
	t := tar.NewWriter(buffer)
	err := each(r, func(h *tar.Header, content io.Reader) error {
		if err := change(h); err != nil {
			return err
		}
		h.Format = tar.FormatUnknown // the changed entry may not fit its old format, so the writer chooses one
		switch h.Typeflag {
		case tar.TypeDir:
			h.Name += "/"
		case tar.TypeGNUSparse:
			h.Typeflag = tar.TypeReg
		}
		if err := t.WriteHeader(h); err != nil {
			return err
		}
		_, err := io.Copy(t, content)
		return err
	})
	if err == nil {
		err = t.Close()
	}
	if err != nil {
		return err
	}
	return buffer.Flush()
}
