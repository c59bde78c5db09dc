package logfile

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"time"

	"orch/agent/task"
	"orch/internal/wake"
)

// lookEvery is the pause between looks for new lines.
const lookEvery = 50 * time.Millisecond

// Reader reads a log.
type Reader struct {
	Path string
	task.LogOptions
	// Parse passes the lines that an entry completes to add. An entry is a line of the file, whose bytes are only valid
	// during the call.
	Parse func(entry []byte, add func(task.Line) error) error
	// Growing reports whether the log may get more entries. With Follow, Read returns after the last.
	Growing func() bool
}

// Read passes the log's lines to emit. With Follow, it also waits for the first one.
func (r *Reader) Read(ctx context.Context, emit func(task.Line) error) error {
	files, err := openAll(r.Path)
	for err == nil && len(files) == 0 && r.Follow && r.Growing() {
		if !wake.Sleep(ctx, lookEvery) {
			return ctx.Err()
		}
		files, err = openAll(r.Path)
	}
	if err != nil || len(files) == 0 {
		return err
	}
	current := files[len(files)-1]
	defer func() { current.Close() }()
	sink := tail{keep: r.Tail, since: r.Since, emit: emit}
	entries := splitter{entry: func(entry []byte) error { return cmp.Or(r.Parse(entry, sink.add), ctx.Err()) }}
	for _, f := range files {
		if err == nil {
			err = entries.drain(f)
		}
		if f != current {
			f.Close()
		}
	}
	if err == nil {
		err = sink.flush()
	}
	for err == nil && r.Follow {
		growing := r.Growing()
		if err = entries.drain(current); err != nil {
			break
		}
		if next, err2 := os.Open(r.Path); err2 == nil {
			if same(current, next) {
				next.Close()
			} else {
				err = entries.drain(current) // entries written since, before the rotation
				current.Close()
				current = next
				continue
			}
		}
		if !growing {
			break
		}
		if !wake.Sleep(ctx, lookEvery) {
			return ctx.Err()
		}
	}
	return err
}

// openAll opens the existing files of a log and returns them, oldest first. It opens the
// newest one first, so that a rotation in between repeats a file but never hides one.
func openAll(path string) ([]*os.File, error) {
	var all []*os.File
	for age := range files {
		f, err := os.Open(name(path, age))
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		if len(all) > 0 && same(all[0], f) {
			f.Close()
			continue
		}
		all = append([]*os.File{f}, all...)
	}
	return all, nil
}

// same reports whether a and b are the same file.
func same(a, b *os.File) bool {
	x, err1 := a.Stat()
	y, err2 := b.Stat()
	return err1 == nil && err2 == nil && os.SameFile(x, y)
}

// splitter splits files into entries.
type splitter struct {
	entry func([]byte) error
	rest  []byte // start of an incomplete entry
}

// drain splits f from its current position to its end.
func (s *splitter) drain(f io.Reader) error {
	buf := make([]byte, 32<<10)
	for {
		n, err := f.Read(buf)
		s.rest = append(s.rest, buf[:n]...)
		for {
			entry, rest, ended := bytes.Cut(s.rest, []byte("\n"))
			if !ended {
				break
			}
			s.rest = rest
			if err := s.entry(entry); err != nil {
				return err
			}
		}
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
	}
}
