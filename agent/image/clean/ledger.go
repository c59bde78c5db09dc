package clean

import (
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"orch/agent/image"
	"orch/internal/atomicfile"
	"orch/internal/wake"
)

// Ledger records the images that orch has loaded or pulled. What it lacks is never removed, so a failure to read or
// write its file is only logged. Its exported methods take references in any form, and do nothing on a nil Ledger.
type Ledger struct {
	file    string
	log     *slog.Logger
	fetched wake.Signal // the disk may have filled up

	mu      sync.Mutex
	entries []Entry // their Names are replaced, never changed
	dirty   bool    // the file is behind
}

// Open returns the ledger in a file, which is created with the first entry.
func Open(file string, log *slog.Logger) *Ledger {
	l := &Ledger{file: file, log: log}
	content, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(content, &l.entries)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		l.entries = nil
		log.Warn("cannot read which images orch has put on this node; they won't be removed",
			"file", file, "error", err)
	}
	return l
}

// Fetching announces a load or a pull, for which a full disk has to make room.
func (l *Ledger) Fetching() {
	if l != nil {
		l.fetched.Set()
	}
}

// Loaded records a stored image that orch has loaded under its tag.
func (l *Ledger) Loaded(id string) { l.add(Entry{Key: id, Names: []string{image.Tag(id)}}, true) }

// Pulled records the references that a pull of ref has created for the image with Docker's id. Unless the image is new
// on this node, or orch has pulled it before, it belongs to someone else.
func (l *Ledger) Pulled(ref, id string, names []string, isNew bool) {
	e := Entry{Key: ref, ID: id}
	for _, name := range names {
		e.Names = append(e.Names, Name(name))
	}
	l.add(e, isNew)
}

// Owns reports whether orch has created a reference to the pulled image with Docker's id.
func (l *Ledger) Owns(id, ref string) bool {
	return l != nil && slices.ContainsFunc(l.list(), func(e Entry) bool {
		return e.ID == id && slices.Contains(e.Names, Name(ref))
	})
}

func (l *Ledger) add(e Entry, isNew bool) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if isNew && !slices.ContainsFunc(l.entries, e.isSame) {
		l.entries = append(l.entries, e)
	}
	hasMoved := func(name string) bool { return slices.Contains(e.Names, name) }
	for i := range l.entries {
		old := &l.entries[i]
		if old.isSame(e) {
			old.Names = slices.Compact(slices.Sorted(slices.Values(slices.Concat(old.Names, e.Names))))
			l.markUsed(old)
		} else if slices.ContainsFunc(old.Names, hasMoved) { // a pull has moved a tag to a newer image
			old.Names = slices.DeleteFunc(slices.Clone(old.Names), hasMoved)
			l.dirty = true
		}
	}
	l.write()
	l.fetched.Set()
}

// Use records that a task needs an image. It leaves writing the file to the next save.
func (l *Ledger) Use(ref string) {
	if l == nil {
		return
	}
	name := Name(ref)
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range l.entries {
		if e := &l.entries[i]; slices.Contains(e.Names, name) {
			l.markUsed(e)
		}
	}
}

// markUsed records a use of an entry, which makes a pending removal give up; l.mu is held.
func (l *Ledger) markUsed(e *Entry) {
	e.UsedAt = time.Now()
	e.uses++
	l.dirty = true
}

func (l *Ledger) list() []Entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.entries)
}

// isUnusedSince reports whether no task has asked for an image since list returned e.
func (l *Ledger) isUnusedSince(e Entry) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.entries, e.isUnchanged)
}

func (e Entry) isUnchanged(other Entry) bool { return e.isSame(other) && e.uses == other.uses }

// forget removes an entry, unless a task has asked for its image since list returned it.
func (l *Ledger) forget(e Entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries = slices.DeleteFunc(l.entries, e.isUnchanged)
	l.dirty = true
}

// renew records that an image is still needed, so that unusedFor counts from when it was last kept, and not from the
// start of its last task.
func (l *Ledger) renew(e Entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := slices.IndexFunc(l.entries, e.isSame); i >= 0 {
		l.entries[i].UsedAt = time.Now()
		l.dirty = true
	}
}

func (l *Ledger) save() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.write()
}

func (l *Ledger) write() {
	if !l.dirty {
		return
	}
	content, err := json.Marshal(l.entries)
	if err == nil {
		err = atomicfile.WriteFile(l.file, content, 0o600)
	}
	if err != nil {
		l.log.Warn("cannot record which images orch has put on this node", "error", err)
		return // the next save tries again
	}
	l.dirty = false
}
