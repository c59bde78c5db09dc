package logarchive

import (
	"context"
	"errors"
	"os"

	"orch/agent/retention"
	"orch/agent/task"
)

// Source reads the logs of tasks, as runtimes do.
type Source interface {
	Logs(ctx context.Context, id string, opt task.LogOptions, emit func(task.Line) error) error
}

var (
	errDiskFull = errors.New("the disk is nearly full")
	errTooLarge = errors.New("the log is larger than a quarter of the archive: see `orch cluster log-archive`")
)

// Wants reports whether a log is expected and has yet to be saved.
func (a *Archive) Wants(k Key) bool {
	t, ok := a.Expected(k.ID)
	if !ok || t.Key != k {
		return false
	}
	isEnabled := a.size.Load() > 0
	return isEnabled && a.Log(k) == nil
}

// Save stores the last lines of an ended task's log, or all if tail is negative. It does nothing unless the archive
// wants the log, and leaves nothing behind if it fails.
func (a *Archive) Save(ctx context.Context, t Task, from Source, tail int) error {
	if !a.Wants(t.Key) {
		return nil
	}
	if err := os.MkdirAll(a.cfg.Dir, 0o700); err != nil {
		return err
	}
	a.tidy()
	disk, err := a.cfg.Disk()
	if err != nil {
		return err
	}
	if disk.Free < retention.Reserve(disk) {
		return errDiskFull
	}
	return a.write(ctx, &Log{Task: t}, from, tail, a.checkRoom)
}

// checkRoom returns why a new log may not grow to a size. It may borrow half of the disk's reserve, because older logs
// are only deleted for a log that is complete.
func (a *Archive) checkRoom(size uint64) error {
	if size > a.size.Load()/4 { // one log must not evict all others
		return errTooLarge
	}
	disk, err := a.cfg.Disk()
	if err != nil {
		return err
	}
	if disk.Free < retention.Reserve(disk)/2 {
		return errDiskFull
	}
	return nil
}

// write copies a log into the archive, and completes l.
func (a *Archive) write(ctx context.Context, l *Log, from Source, tail int, checkRoom func(size uint64) error) error {
	f, err := os.CreateTemp(a.cfg.Dir, "*"+unfinished)
	if err != nil {
		return err
	}
	defer a.remove(f.Name())
	defer f.Close()
	l.Saved = a.cfg.Now().UnixNano()
	out := &boundedFile{f: f, checkRoom: checkRoom}
	err = writeLines(ctx, out, l, func(emit func(task.Line) error) error {
		return from.Logs(ctx, l.ID, task.LogOptions{Tail: tail, MaxLine: maxLine}, emit)
	})
	if err != nil {
		return err
	}
	l.size = onDisk(out.written)
	l.IsCut = tail >= 0 && l.Lines >= tail
	if err := writeHeader(f, l); err != nil {
		return err
	}
	if tail < 0 { // a caller that only saves the last lines has no time to wait for the disk
		if err := f.Sync(); err != nil {
			return err
		}
	}
	defer a.tidy()
	return a.commit(f.Name(), l)
}

// commit adds a finished file to the archive, unless a later task has taken its id while it was read.
func (a *Archive) commit(path string, l *Log) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	saved := a.find(l.Key)
	if saved != nil && l.IsHeld { // Save has finished while Hold was copying the same log
		return a.markHeld(saved)
	}
	if saved != nil {
		return nil // another call was faster
	}
	if t, _ := a.Expected(l.ID); t.Key != l.Key {
		return nil // the lines may be those of a later task with the same id
	}
	if err := os.Rename(path, a.path(l.Key)); err != nil {
		return err
	}
	a.add(l)
	return nil
}

// boundedFile is a file that fails once it has no room.
type boundedFile struct {
	f         *os.File
	checkRoom func(size uint64) error
	written   int64
}

// Write implements io.Writer.
func (b *boundedFile) Write(p []byte) (int, error) {
	b.written += int64(len(p))
	if err := b.checkRoom(onDisk(b.written)); err != nil {
		return 0, err
	}
	return b.f.Write(p)
}
