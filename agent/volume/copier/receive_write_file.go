package copier

import (
	"context"
	"os"

	"golang.org/x/sys/unix"
)

// fileWriter changes one regular file, and keeps the hashes of its blocks up to date.
type fileWriter struct {
	*receiver
	job
	file   *os.File
	done   int64 // bytes that were counted as read
	hashes []byte
}

func (r *receiver) writeFile(ctx context.Context, j job, k kind, d *decoder) (err error) {
	w := &fileWriter{receiver: r, job: j}
	if j.isNew {
		j.dir.changed = true
		w.file, err = j.dir.create(j.name)
	} else {
		w.file, _, err = j.dir.open(j.name, j.have, os.O_WRONLY)
	}
	if err != nil {
		return failure("write", j.dir.path(j.name), err)
	}
	if err := w.writeBody(ctx, k, d); err != nil {
		w.file.Close()
		return err
	}
	return r.syncer.add(w.file)
}

// writeBody applies all frames of the file's body, of which k and d are the first.
func (w *fileWriter) writeBody(ctx context.Context, k kind, d *decoder) (err error) {
	for {
		switch k {
		case kindData:
			err = w.writeData(d)
		case kindHole:
			err = w.writeHole(d)
		default:
			return w.end(k, d)
		}
		if err != nil {
			return err
		}
		k, d, err = w.nextBody(ctx)
		if err != nil {
			return err
		}
	}
}

func (w *fileWriter) writeData(d *decoder) (err error) {
	offset := d.upTo(w.size)
	sparse := d.flag()
	data := d.rest
	end := offset + int64(len(data))
	if d.bad || offset%blockSize != 0 || end > w.size {
		return malformed("data outside of %q", w.dir.relPath(w.name))
	}
	if len(data) == 0 { // The source has found no difference up to here.
		w.advance(offset, 0)
		return nil
	}
	if sparse {
		_, err = writeSparse(w.file, data, offset, w.isNew)
	} else {
		_, err = w.file.WriteAt(data, offset)
	}
	if err != nil {
		return failure("write", w.dir.path(w.name), err)
	}
	w.syncer.wrote(w.file, len(data))
	w.advance(end, len(data))
	w.hashes = w.hasher.append(w.hashes[:0], data)
	return w.memory.hashes.write(w.hashes, w.record.Hashes+offset/blockSize*hashSize)
}

func (w *fileWriter) writeHole(d *decoder) error {
	limit := blocksIn(w.size) * blockSize
	s := span{d.upTo(limit), d.upTo(limit)}
	isAligned := s.from%blockSize == 0 && s.to%blockSize == 0
	hasValidLength := s.to > s.from && s.to-s.from <= maxHashSpan
	if d.bad || !isAligned || !hasValidLength {
		return malformed("a hole outside of %q", w.dir.relPath(w.name))
	}
	if err := punch(w.file, s); err != nil {
		return failure("write", w.dir.path(w.name), err)
	}
	// The stored hashes of these blocks are out of date. A file system without holes still shows them as data, so the
	// next pass would send those hashes. Zeros match no block's hash.
	unknown := make([]byte, (s.to-s.from)/blockSize*hashSize)
	return w.memory.hashes.write(unknown, w.record.Hashes+s.from/blockSize*hashSize)
}

// advance counts the file as read up to an offset, but for no more than its data, because Stats leave holes out.
func (w *fileWriter) advance(offset int64, sent int) {
	step := uint64(max(0, min(offset, w.used)-w.done))
	w.done += int64(step)
	w.count(func(s *Stats) {
		s.Read += step
		s.Done += step
		s.Sent += uint64(sent)
	})
}

// end sets the file's size and attributes, and records it for the next pass.
func (w *fileWriter) end(k kind, d *decoder) error {
	end, err := decodeEnd(w.job, k, d)
	if err != nil {
		return err
	}
	object := fileObject(w.file)
	n, err := object.stat()
	if err == nil && n.size != end.size {
		err = w.file.Truncate(end.size)
	}
	// A default ACL may withhold from a new file the permissions that are needed to set its extended attributes.
	lacksPermission := w.isNew && !isRoot() && n.mode&0o600 != 0o600
	if err == nil && lacksPermission {
		err = unix.Fchmod(object.fd, 0o600)
	}
	if err != nil {
		return failure("write", w.dir.path(w.name), err)
	}
	if _, err = object.apply(end.attrs); err == nil {
		n, err = object.stat()
	}
	if err != nil {
		return failure("set the attributes of", w.dir.path(w.name), err)
	}
	w.advance(w.size, 0)
	if end.size != w.size { // It has shrunk, and the hashes don't cover that, so it gets no record.
		return nil
	}
	w.record.Target = n.stamp()
	if end.settled {
		w.record.Source = w.stampIn(w.bootID)
	}
	return w.remember(n, w.record)
}
