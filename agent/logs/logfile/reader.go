package logfile

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"time"

	"orch/agent/task"
	"orch/internal/wake"
)

// pollInterval is the pause between looks for new lines.
const pollInterval = 50 * time.Millisecond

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
	files, err := r.waitForFiles(ctx)
	if err != nil || len(files) == 0 {
		return err
	}
	newest := files[len(files)-1]
	sink := tail{keep: r.Tail, since: r.Since, emit: emit}
	entries := &splitter{entry: func(entry []byte) error {
		if err := r.Parse(entry, sink.add); err != nil {
			return err
		}
		return ctx.Err()
	}}
	for _, f := range files { // after an error, the loop only closes the files
		if err == nil {
			err = entries.drain(f)
		}
		if f != newest {
			f.Close()
		}
	}
	if err == nil {
		err = sink.flush()
	}
	if err != nil || !r.Follow {
		newest.Close()
		return err
	}
	return r.follow(ctx, newest, entries)
}

// waitForFiles is like openAll. With Follow, it waits for the first file as long as the log may get one.
func (r *Reader) waitForFiles(ctx context.Context) ([]*os.File, error) {
	for {
		files, err := openAll(r.Path)
		if err != nil || len(files) > 0 {
			return files, err
		}
		if !r.Follow || !r.Growing() {
			return nil, nil
		}
		if !wake.Sleep(ctx, pollInterval) {
			return nil, ctx.Err()
		}
	}
}

// follow reads new entries, across rotations, until the log has stopped growing. It closes current.
func (r *Reader) follow(ctx context.Context, current *os.File, entries *splitter) error {
	defer func() { current.Close() }()
	for {
		// This comes before the read. Otherwise, the last entries could be written in between, and would be missed.
		isGrowing := r.Growing()
		if err := entries.drain(current); err != nil {
			return err
		}
		if next := r.openIfRotated(current); next != nil {
			err := entries.drain(current) // it may have got more entries just before the rotation
			current.Close()
			current = next
			if err != nil {
				return err
			}
			continue
		}
		if !isGrowing {
			return nil
		}
		if !wake.Sleep(ctx, pollInterval) {
			return ctx.Err()
		}
	}
}

// openIfRotated returns the file that follows current, or nil if there is none yet.
func (r *Reader) openIfRotated(current *os.File) *os.File {
	next, err := os.Open(r.Path)
	if err != nil {
		return nil // during a rotation, there is briefly no such file
	}
	if isSameFile(current, next) {
		next.Close()
		return nil
	}
	// A slow reader may be several rotations behind. If current is gone, it continues with the oldest file.
	for age := 1; age < files; age++ {
		older, err := os.Open(name(r.Path, age))
		if err != nil {
			continue // a rotation is in progress, or the log has fewer files
		}
		if isSameFile(current, older) {
			older.Close()
			break
		}
		next.Close()
		next = older
	}
	return next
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
			for _, opened := range all {
				opened.Close()
			}
			return nil, err
		}
		if len(all) > 0 && isSameFile(all[0], f) {
			f.Close()
			continue
		}
		all = append([]*os.File{f}, all...)
	}
	return all, nil
}

// isSameFile reports whether a and b are the same file.
func isSameFile(a, b *os.File) bool {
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
