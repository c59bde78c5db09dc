package copier

import (
	"archive/tar"
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	tarBlock    = 512
	xattrPrefix = "SCHILY.xattr."
	// maxSparseSpans keeps a file's map of holes within what Go's tar reader accepts. Further holes are sent as zeros.
	maxSparseSpans = 20000
)

// GNU tar escapes these in the names of extended attributes, because "=" ends the key of a PAX record.
func escapeXattr(name string) string {
	return strings.ReplaceAll(strings.ReplaceAll(name, "%", "%25"), "=", "%3D")
}

func unescapeXattr(name string) string {
	return strings.ReplaceAll(strings.ReplaceAll(name, "%3D", "="), "%25", "%")
}

// WriteTar writes a folder as a PAX archive. The format has no sockets, so they are left out. Files may change
// meanwhile, but then the archive doesn't show a single moment, and Changed counts those that were noticed. After an
// error, the archive has no end marker, so [ReadTar] refuses it. progress may be nil.
func WriteTar(ctx context.Context, w io.Writer, path string, progress func(Stats)) (Stats, error) {
	top, err := openTop(path)
	if err != nil {
		return Stats{}, err
	}
	defer top.close()
	t := &tarWriter{
		out: bufio.NewWriterSize(w, 64<<10), first: newFirstNames(os.TempDir()), buf: make([]byte, chunkSize),
		progress: progress,
	}
	defer t.first.close()
	if progress != nil {
		if t.total, err = Measure(ctx, path); err != nil {
			return Stats{}, err
		}
	}
	walk := walker{
		entry: func(d *folder, name string, n inode) error { return t.entry(ctx, d, name, n) },
		enter: func(d *folder, _ string, n inode) error { return t.entry(ctx, d, "", n) },
		gone:  func(string) error { t.stats.Changed++; return nil },
	}
	if err = t.entry(ctx, top, "", inode{}); err == nil {
		err = walk.walk(ctx, top)
	}
	if err == nil {
		err = t.writeZeros(2 * tarBlock) // the end marker
	}
	if err == nil {
		err = t.out.Flush()
	}
	return t.stats, err
}

type tarWriter struct {
	out          *bufio.Writer
	first        firstNames
	buf          []byte
	stats, total Stats
	progress     func(Stats)
}

func (t *tarWriter) count(bytes int64) {
	s := &t.stats
	s.addArchived(uint64(bytes))
	if t.progress != nil {
		now := *s
		now.Size, now.Files = max(s.Size, t.total.Size), max(s.Files, t.total.Files)
		t.progress(now)
	}
}

// entry writes one entry of d, or d itself if name is empty.
func (t *tarWriter) entry(ctx context.Context, d *folder, name string, n inode) error {
	first, err := t.first.get(n) // If the file is in the archive already, this entry becomes a hard link to it.
	if err != nil || n.kind() == unix.S_IFSOCK {
		return err
	}
	object := d.at(name)
	var f *os.File
	if n.isRegular() && first == "" {
		if f, _, err = d.open(name, n, os.O_RDONLY); err == nil {
			defer f.Close()
			object = fileObject(f)
		}
	}
	var a attrs
	if err == nil {
		a, err = object.attrs()
	}
	hasVanished := isGone(err) || (err == nil && a.kind() != n.kind())
	if hasVanished && name != "" {
		t.stats.Changed++
		return nil
	} else if err != nil {
		return failure("read", d.path(name), err)
	}
	h := tarHeader(d.relPath(name), a)
	if first != "" {
		h.Typeflag, h.Linkname = tar.TypeLink, first
	} else if err := t.first.put(n, h.Name); err != nil {
		return err
	}
	if name != "" || d.depth > 0 { // The top folder doesn't count.
		t.stats.Files++
		t.count(0)
	}
	if f != nil {
		return t.writeFile(ctx, f, h, a.inode)
	}
	return t.writeHeader(h, false)
}

func tarHeader(name string, a attrs) *tar.Header {
	h := &tar.Header{
		Format: tar.FormatPAX, Name: "./" + name, Linkname: a.link, Mode: int64(a.mode & 0o7777),
		Uid: int(a.uid), Gid: int(a.gid), ModTime: a.mtime.time(), PAXRecords: map[string]string{},
	}
	for flag, kind := range tarKinds {
		if kind == a.kind() {
			h.Typeflag = byte(flag)
		}
	}
	switch a.kind() {
	case unix.S_IFDIR:
		h.Name += "/"
		if name == "." {
			h.Name = "./"
		}
	case unix.S_IFCHR, unix.S_IFBLK:
		h.Devmajor, h.Devminor = int64(unix.Major(a.rdev)), int64(unix.Minor(a.rdev))
	}
	for name, value := range a.xattrs {
		h.PAXRecords[xattrPrefix+escapeXattr(name)] = value
	}
	return h
}

// Go's tar writer drops the records that mark a sparse file, so they are written under another name and then renamed.
const sparsePrefix, sparseDisguise = "GNU.sparse.", "GNU-sparse."

func (t *tarWriter) writeHeader(h *tar.Header, sparse bool) error {
	var b bytes.Buffer
	if err := tar.NewWriter(&b).WriteHeader(h); err != nil {
		return failure("archive", h.Name, err)
	}
	header := b.Bytes()
	if sparse {
		renameSparseRecords(header[tarBlock:])
	}
	_, err := t.out.Write(header)
	return err
}

// renameSparseRecords gives the four records of markSparse their real names, in place. Each record is
// "LENGTH KEY=VALUE\n". They are sorted, and those four come first.
func renameSparseRecords(records []byte) {
	for range 4 {
		digits, key, _ := bytes.Cut(records, []byte(" "))
		length, _ := strconv.Atoi(string(digits))
		copy(key, sparsePrefix)
		records = records[length:]
	}
}

func (t *tarWriter) markSparse(h *tar.Header, size int64) {
	h.PAXRecords[sparseDisguise+"major"] = "1"
	h.PAXRecords[sparseDisguise+"minor"] = "0"
	h.PAXRecords[sparseDisguise+"name"] = h.Name
	h.PAXRecords[sparseDisguise+"realsize"] = strconv.FormatInt(size, 10)
	h.Name = "./GNUSparseFile.0/" + strconv.FormatUint(t.stats.Files, 10) // for programs that don't know the format
}

// sparseMap returns the parts of a file that have data, and the text that lists them in the archive.
func sparseMap(f *os.File, size int64) (spans []span, layout []byte) {
	for s := range dataSpans(f, size) {
		if len(spans) == maxSparseSpans {
			spans[len(spans)-1].to = size
			break
		}
		spans = append(spans, s)
	}
	spans = append(spans, span{size, size}) // GNU tar takes the file's size from the last one.
	layout = fmt.Appendf(layout, "%d\n", len(spans))
	for _, s := range spans {
		layout = fmt.Appendf(layout, "%d\n%d\n", s.from, s.to-s.from)
	}
	return spans, append(layout, zeros[:tarPadding(int64(len(layout)))]...)
}

// tarPadding returns how many bytes fill up the last block of something of the given size.
func tarPadding(size int64) int { return int((tarBlock - size%tarBlock) % tarBlock) }

// writeFile writes a regular file. One with holes is in GNU's sparse format 1.0: a map of its data, and then the data.
func (t *tarWriter) writeFile(ctx context.Context, f *os.File, h *tar.Header, n inode) error {
	spans := []span{{0, n.size}}
	var layout []byte
	sparse := n.size > 0 && hasHoles(f, n.size)
	if sparse {
		spans, layout = sparseMap(f, n.size)
		t.markSparse(h, n.size)
	}
	h.Size = int64(len(layout))
	for _, s := range spans {
		h.Size += s.to - s.from
	}
	if err := t.writeHeader(h, sparse); err != nil {
		return err
	}
	t.out.Write(layout) // A bufio.Writer keeps its first error for the next write.
	for _, s := range spans {
		for at := s.from; at < s.to; at += chunkSize {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			data, err := readAt(f, t.buf, at, s.to)
			if err != nil {
				return failure("read", f.Name(), err)
			}
			size := min(chunkSize, s.to-at)
			clear(t.buf[len(data):size]) // If the file has shrunk, zeros make up the size in its header.
			if _, err := t.out.Write(t.buf[:size]); err != nil {
				return err
			}
			t.count(size)
		}
	}
	if after, err := fileObject(f).stat(); err != nil || after.stamp() != n.stamp() {
		t.stats.Changed++
	}
	return t.writeZeros(tarPadding(h.Size))
}

func (t *tarWriter) writeZeros(count int) error {
	_, err := t.out.Write(zeros[:count])
	return err
}
