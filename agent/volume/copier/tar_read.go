package copier

import (
	"archive/tar"
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// tarKinds has the type of file for each type of entry.
var tarKinds = [256]uint32{
	tar.TypeReg: unix.S_IFREG, tar.TypeDir: unix.S_IFDIR, tar.TypeSymlink: unix.S_IFLNK,
	tar.TypeFifo: unix.S_IFIFO, tar.TypeChar: unix.S_IFCHR, tar.TypeBlock: unix.S_IFBLK,
}

var errTruncated = errors.New("the archive is incomplete: it ends before its end marker")

// ReadTar unpacks an uncompressed archive into an existing folder, and returns when that is on disk. It reads r to its
// end. Pages of zeros become holes. It refuses an archive without entries, without its end marker or with data after
// it, and entries that are outside the folder or behind a symbolic link. After an error, the folder has what was
// unpacked so far. progress may be nil.
func ReadTar(ctx context.Context, r io.Reader, path string, progress func(Stats)) (Stats, error) {
	top, err := openTopToWrite(path)
	if err != nil {
		return Stats{}, err
	}
	t := &tarReader{open: []*folder{top}, folders: &spool{dir: os.TempDir()}, buf: make([]byte, chunkSize)}
	defer t.closeFrom(0)
	defer t.folders.close()
	t.syncer, t.progress = &syncer{top: top, whole: true}, progress
	err = t.unpack(ctx, bufio.NewReaderSize(r, 64<<10))
	if err == nil {
		err = t.finishFolders(ctx)
	}
	if err == nil {
		err = keepingAlive(func() { t.count(0) }, t.syncer.sync)
	}
	return t.stats, err
}

type tarReader struct {
	open     []*folder // from the top to the folder of the last entry
	folders  *spool    // their attributes, which are set last: entries change their times and inherit their ACLs
	syncer   *syncer
	buf      []byte
	stats    Stats
	progress func(Stats)
}

// endless fails at the end of its input. Go's tar reader would take an end between two entries for the archive's.
type endless struct{ io.Reader }

func (e endless) Read(b []byte) (int, error) {
	n, err := e.Reader.Read(b)
	if err != io.EOF {
		return n, err
	}
	if n > 0 { // These bytes may complete the archive.
		return n, nil
	}
	return 0, errTruncated
}

func (t *tarReader) unpack(ctx context.Context, in *bufio.Reader) error {
	if err := checkUncompressed(in); err != nil {
		return err
	}
	for archive := tar.NewReader(endless{in}); ctx.Err() == nil; {
		h, err := archive.Next()
		if err == io.EOF {
			// tar writes such an archive if its folder doesn't exist. It must not replace a volume's data.
			if !t.hasEntries() {
				return errors.New("the archive has no entries, not even its top folder")
			}
			return t.checkPadding(ctx, in)
		}
		if err != nil && err != tar.ErrInsecurePath { // localPath refuses such a path, and names it.
			return archiveError(err)
		}
		if err := t.entry(ctx, h, archive); err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

// checkUncompressed recognizes compressed data by its magic number, to say more than that a header is invalid.
func checkUncompressed(in *bufio.Reader) error {
	start, err := in.Peek(4)
	if err != nil && err != io.EOF {
		return fmt.Errorf("cannot read the archive: %w", err)
	}
	for magic, tool := range map[string]string{"\x1f\x8b\x08": "gzip", "\x28\xb5\x2f\xfd": "zstd", "\xfd7zX": "xz"} {
		if bytes.HasPrefix(start, []byte(magic)) {
			return fmt.Errorf("the archive is compressed; pipe it through `%s -dc`", tool)
		}
	}
	return nil
}

// hasEntries reports whether anything was unpacked. Stats.Files doesn't count the top folder.
func (t *tarReader) hasEntries() bool { return t.stats.Files > 0 || t.folders.end > 0 }

func archiveError(err error) error {
	if errors.Is(err, errTruncated) {
		return errTruncated
	} else if errors.Is(err, tar.ErrHeader) {
		return errors.New("this is not a tar archive, or it is damaged: a header is invalid")
	}
	return fmt.Errorf("cannot read the archive: %w", err)
}

// checkPadding reads what follows the end marker. Zeros in the middle of a damaged archive look like that marker too.
func (t *tarReader) checkPadding(ctx context.Context, in io.Reader) error {
	for ctx.Err() == nil {
		n, err := in.Read(t.buf[:blockSize])
		if !isZero(t.buf[:n]) {
			return errors.New("the archive has data after its end marker: it is damaged, or several were joined")
		} else if err == io.EOF {
			return nil
		} else if err != nil {
			return archiveError(err)
		}
	}
	return context.Cause(ctx)
}

// localPath cleans a path of the archive.
func localPath(name string) (string, error) {
	if name == "" || path.IsAbs(name) || slices.Contains(strings.Split(name, "/"), "..") {
		return "", fmt.Errorf("the archive has the path %.200q, which is not inside the folder", name)
	}
	return path.Clean(name), nil
}

func tarAttrs(h *tar.Header) (attrs, error) {
	kind := tarKinds[h.Typeflag]
	if h.Typeflag == tar.TypeGNUSparse || h.Typeflag == tar.TypeCont {
		kind = unix.S_IFREG
	}
	if kind == 0 && h.Typeflag != tar.TypeLink { // A hard link has no type of its own.
		return attrs{}, fmt.Errorf("%q in the archive has the unknown type %q", h.Name, h.Typeflag)
	}
	// Negative ids become huge here. To chown, the largest one means that the owner stays as it is.
	if uint64(h.Uid) >= math.MaxUint32 || uint64(h.Gid) >= math.MaxUint32 {
		return attrs{}, fmt.Errorf("%q in the archive has the invalid owner %d:%d", h.Name, h.Uid, h.Gid)
	}
	a := attrs{link: h.Linkname, xattrs: map[string]string{}, inode: inode{
		mode: kind | uint32(h.Mode&0o7777), uid: uint32(h.Uid), gid: uint32(h.Gid),
		rdev:  unix.Mkdev(uint32(h.Devmajor), uint32(h.Devminor)),
		mtime: instant{h.ModTime.Unix(), int64(h.ModTime.Nanosecond())},
	}}
	for key, value := range h.PAXRecords {
		if name, ok := strings.CutPrefix(key, xattrPrefix); ok {
			a.xattrs[unescapeXattr(name)] = value
		}
	}
	// `tar --acls` stores ACLs as text, which isn't restored. If one has a mask, the mode has that in place of the
	// group's permissions, so without the ACL the group might gain access.
	for _, acl := range []string{"access", "default"} {
		_, ok := a.xattrs["system.posix_acl_"+acl]
		if !ok && strings.Contains(h.PAXRecords["SCHILY.acl."+acl], "mask:") {
			return a, fmt.Errorf("the archive has the ACL of %q only as text; create it with `tar --xattrs`", h.Name)
		}
	}
	return a, nil
}

func (t *tarReader) entry(ctx context.Context, h *tar.Header, content io.Reader) error {
	if h.Typeflag == tar.TypeXGlobalHeader { // It describes no file. `git archive` writes one, for example.
		return nil
	}
	rel, err := localPath(h.Name)
	if err != nil {
		return err
	}
	a, err := tarAttrs(h)
	if err != nil {
		return err
	}
	if rel != "." {
		t.stats.Files++
		t.count(0)
	} else if !a.isDir() {
		return fmt.Errorf("%q in the archive is not a folder", h.Name)
	}
	if a.isDir() {
		if _, err = t.folder(rel); err == nil {
			_, err = t.folders.add(encoder{}.text(rel).attrs(a))
		}
		return err
	}
	return t.createEntry(ctx, rel, h, a, content)
}

// createEntry unpacks anything but a folder.
func (t *tarReader) createEntry(ctx context.Context, rel string, h *tar.Header, a attrs, content io.Reader) error {
	d, err := t.folder(path.Dir(rel))
	if err != nil {
		return err
	}
	name := path.Base(rel)
	if have, err := d.at(name).stat(); err == nil { // As with tar, the later of two entries counts.
		if have.isDir() {
			return fmt.Errorf("%q in the archive is both a folder and a file", h.Name)
		}
		if h.Typeflag == tar.TypeLink && path.Clean(h.Linkname) == rel {
			return nil // It is a link to itself, so removing the earlier entry would lose the content.
		}
		if err := d.remove(ctx, name); err != nil {
			return err
		}
	}
	switch {
	case h.Typeflag == tar.TypeLink:
		first, err := localPath(h.Linkname)
		if err != nil {
			return err
		}
		return failure("link", d.path(name), t.open[0].root.Link(first, rel))
	case a.isRegular():
		return t.writeFile(ctx, d, name, a, h.Size, content)
	}
	if err = d.createSpecial(name, a); err == nil {
		_, err = d.at(name).apply(a)
	}
	return failure("create", d.path(name), err)
}

// folder opens a folder, and creates it and its parents if the archive has no entries for them.
func (t *tarReader) folder(rel string) (*folder, error) {
	d := t.open[0]
	if rel == "." {
		return d, nil
	}
	for i, name := range strings.Split(rel, "/") {
		depth := i + 1
		isOpen := depth < len(t.open) && path.Base(t.open[depth].rel) == name
		if !isOpen {
			t.closeFrom(depth)
			sub, err := enterOrCreate(d, name)
			if err != nil {
				return nil, err
			}
			t.open = append(t.open, sub)
		}
		d = t.open[depth]
	}
	return d, nil
}

func enterOrCreate(d *folder, name string) (*folder, error) {
	n, err := d.at(name).stat()
	if isGone(err) {
		if err := d.root.Mkdir(name, 0o755); err != nil {
			return nil, failure("create", d.path(name), err)
		}
		n, err = d.at(name).stat()
	}
	if err != nil {
		return nil, failure("create", d.path(name), err)
	}
	if !n.isDir() {
		return nil, fmt.Errorf("the archive uses %q as a folder, but it is a file or a link", d.relPath(name))
	}
	sub, err := d.enterToWrite(name, n)
	return sub, failure("create", d.path(name), err)
}

func (t *tarReader) closeFrom(depth int) {
	for _, d := range t.open[depth:] {
		d.close()
	}
	t.open = t.open[:depth]
}

// count adds bytes to the statistics, and reports the progress even if there are none.
func (t *tarReader) count(bytes int) {
	t.stats.addArchived(uint64(bytes))
	if t.progress != nil {
		t.progress(t.stats)
	}
}

func (t *tarReader) writeFile(ctx context.Context, d *folder, name string, a attrs, size int64, r io.Reader) error {
	f, err := d.create(name)
	if err != nil {
		return failure("create", d.path(name), err)
	}
	defer f.Close()
	if err := f.Truncate(size); err != nil {
		return failure("write", d.path(name), err)
	}
	for at := int64(0); at < size; at += chunkSize {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		data := t.buf[:min(chunkSize, size-at)]
		if _, err := io.ReadFull(r, data); err != nil {
			return archiveError(err)
		}
		written, err := writeSparse(f, data, at, true)
		if err != nil {
			return failure("write", d.path(name), err)
		}
		t.syncer.wrote(f, written)
		t.count(written)
	}
	if _, err := fileObject(f).apply(a); err != nil {
		return failure("set the attributes of", d.path(name), err)
	}
	return failure("write", d.path(name), f.Close())
}

func (t *tarReader) finishFolders(ctx context.Context) error {
	for offset := int64(0); offset < t.folders.end; {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		item, next, err := t.folders.item(offset)
		if err != nil {
			return err
		}
		fields := &decoder{rest: item}
		d, err := t.folder(fields.text())
		if err != nil {
			return err
		}
		if _, err := d.self().apply(fields.attrs()); err != nil {
			return failure("set the attributes of", d.path(""), err)
		}
		offset = next
	}
	return nil
}
