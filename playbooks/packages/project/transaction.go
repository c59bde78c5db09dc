package project

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"orch/internal/atomicfile"
)

// transaction changes folders in vendor/ and files beside it. Nothing changes before commit, which restores everything
// if a part fails.
type transaction struct {
	dir   string
	lock  *os.File
	stage string // the folder for new and old packages, in vendor/ so that renames work
	steps []step
}

// step makes one change, and returns how to undo it. undo is nil if there was nothing to change.
type step func() (undo func() error, err error)

// stagePrefix is the start of the names of staging folders. They are hidden, so no playbook loads from them.
const stagePrefix = ".orch-"

// newTransaction waits for other transactions in the folder. Call end afterwards.
func newTransaction(dir string) (*transaction, error) {
	lock, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	t := &transaction{dir: dir, lock: lock}
	if err := awaitLock(lock); err != nil {
		lock.Close()
		return nil, fmt.Errorf("cannot lock %s: %w", dir, err)
	}
	vendor := filepath.Join(dir, "vendor")
	if err := os.MkdirAll(vendor, 0o755); err != nil {
		t.end()
		return nil, err
	}
	left, _ := filepath.Glob(filepath.Join(vendor, stagePrefix+"*")) // by processes that were killed
	for _, path := range left {
		os.RemoveAll(path)
	}
	if t.stage, err = os.MkdirTemp(vendor, stagePrefix); err != nil {
		t.end()
		return nil, err
	}
	return t, nil
}

// lockTimeout is how long a transaction waits for another one, whose command may have been suspended.
const lockTimeout = time.Minute

// awaitLock takes the exclusive lock of a file.
func awaitLock(f *os.File) error {
	timeout := time.After(lockTimeout)
	retry := time.Tick(20 * time.Millisecond) // flock can't wait for a limited time
	for {
		err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		if !errors.Is(err, syscall.EWOULDBLOCK) {
			return err
		}
		select {
		case <-retry:
		case <-timeout:
			return errors.New("another `orch mod` command is changing it: let that one finish, or end it")
		}
	}
}

// end removes what is left over and lets others proceed.
func (t *transaction) end() {
	if t.stage != "" {
		os.RemoveAll(t.stage)
	}
	os.Remove(filepath.Join(t.dir, "vendor")) // fails unless it is empty
	t.lock.Close()
}

// staged returns the folder for a package's new files.
func (t *transaction) staged(name string) string { return filepath.Join(t.stage, "new-"+name) }

// exchange replaces a package by its staged files.
func (t *transaction) exchange(name string) {
	t.remove(name)
	t.steps = append(t.steps, t.move(t.staged(name), filepath.Join(t.dir, "vendor", name)))
}

// remove removes a package, if it is there.
func (t *transaction) remove(name string) {
	from := filepath.Join(t.dir, "vendor", name)
	move := t.move(from, filepath.Join(t.stage, "old-"+name))
	t.steps = append(t.steps, func() (func() error, error) {
		if _, err := os.Lstat(from); errors.Is(err, fs.ErrNotExist) {
			return nil, nil
		}
		return move()
	})
}

func (t *transaction) move(from, to string) step {
	undo := func() error { return os.Rename(to, from) }
	return func() (func() error, error) { return undo, os.Rename(from, to) }
}

// write replaces a file in the folder.
func (t *transaction) write(name string, text []byte) {
	path := filepath.Join(t.dir, name)
	t.steps = append(t.steps, func() (func() error, error) {
		old, err := os.ReadFile(path)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			undo := func() error { return os.Remove(path) }
			return undo, atomicfile.WriteFile(path, text, 0o644)
		case err != nil || string(old) == string(text):
			return nil, err
		}
		undo := func() error { return atomicfile.WriteFile(path, old, 0o644) }
		return undo, atomicfile.WriteFile(path, text, 0o644)
	})
}

// commit does all steps, or undoes those that are done and returns an error.
func (t *transaction) commit() error {
	var done []func() error
	for _, step := range t.steps {
		undo, err := step()
		if err != nil {
			for _, undo := range slices.Backward(done) {
				err = errors.Join(err, undo())
			}
			return fmt.Errorf("nothing was changed: %s", strings.ReplaceAll(err.Error(), t.dir+"/", ""))
		}
		if undo != nil {
			done = append(done, undo)
		}
	}
	return nil
}
