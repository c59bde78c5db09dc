package logarchive

import (
	"context"
	"os"
)

// Hold keeps the log of an ended task that is still assigned, but whose container is about to be removed to free its
// image. It saves the whole log, unless the archive already has it or its last lines. The log then stays until Forget,
// regardless of the archive's size, the disk's reserve and its own age.
func (a *Archive) Hold(ctx context.Context, t Task, from Source) error {
	if _, ok := a.Expected(t.ID); !ok { // an older agent has run it
		if err := a.Expect(t); err != nil {
			return err
		}
	}
	a.load()
	a.mu.Lock()
	if l := a.find(t.Key); l != nil {
		defer a.mu.Unlock()
		return a.markHeld(l)
	}
	a.mu.Unlock()
	d, err := a.cfg.Disk()
	if err != nil {
		return err
	}
	// The runtime's copy is about to be deleted, so the log may use the disk's reserve. Root can write a little even
	// to a disk that has nothing free for others.
	const minRoom = 1 << 20
	room := max(d.Free/2, minRoom)
	checkRoom := func(size uint64) error {
		if size > room {
			return errDiskFull
		}
		return nil
	}
	const allLines = -1
	return a.write(ctx, &Log{Task: t, IsHeld: true}, from, allLines, checkRoom)
}

// markHeld rewrites the header of a saved log in place, which needs no space; a.mu is held.
func (a *Archive) markHeld(l *Log) error {
	f, err := os.OpenFile(a.path(l.Key), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	l.IsHeld = true
	if err := writeHeader(f, l); err != nil {
		f.Close()
		return err
	}
	return f.Close()
}

// isHeld reports whether a log stands in for its runtime's; a.mu is held.
func (a *Archive) isHeld(l *Log) bool {
	if !l.IsHeld {
		return false
	}
	// Forget doesn't rewrite the header, so a hold only lasts as long as the task's note.
	t, _ := a.Expected(l.ID)
	return t.Key == l.Key
}
