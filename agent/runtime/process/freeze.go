package process

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"orch/agent/task"
)

// frozenFile exists in a task's folder from before it is frozen until it is thawed. It has the name of the method.
const frozenFile = "frozen"

// Methods of freezing.
const (
	byCgroup  = "cgroup"
	bySignals = "signals"
)

// freezer is a way to freeze a task. A step is repeated until it is done.
type freezer interface {
	step() (done bool, err error)
	thaw() (wasFrozen bool, err error)
}

// freezerOf returns the freezer of a task for a method.
func (r *Runtime) freezerOf(l *launch, st state, method string) freezer {
	switch {
	case method != byCgroup:
		return &signalFreezer{procs: func() []int { return r.procs(l, st) }}
	case isUnified():
		return unifiedFreezer(l.Cgroup.dir(""))
	}
	return &v1Freezer{dir: l.Cgroup.v1FreezerDir(), procs: l.Cgroup.procs, moved: map[int]bool{}}
}

// Freeze freezes a task with its cgroup or, if it has none that can, with SIGSTOP. Its shim keeps running.
func (r *Runtime) Freeze(ctx context.Context, id string) error {
	if err := r.freeze(ctx, id); err != nil {
		return fmt.Errorf("cannot freeze task %q: %w", id, err)
	}
	return nil
}

func (r *Runtime) freeze(ctx context.Context, id string) error {
	dir := r.dir(id)
	if r.observe(id).Phase != task.Running {
		return task.ErrEnded
	}
	var l launch
	var st state
	if err := errors.Join(load(dir, launchFile, &l), load(dir, stateFile, &st)); err != nil {
		return err
	}
	method := bySignals
	if l.Cgroup.prepareFreezer() {
		method = byCgroup
	}
	unlock, err := lockFolder(ctx, dir, unix.LOCK_EX) // waits for the commands that are being started
	if err != nil {
		return err
	}
	// A link is created with its content in one step, and needs no block of a disk that may be full.
	err = os.Symlink(method, filepath.Join(dir, frozenFile))
	unlock()
	if err != nil {
		return err
	}
	f := r.freezerOf(&l, st, method)
	ctxErr := pollUntil(ctx, func() (done bool) {
		done, err = f.step()
		return done || err != nil
	})
	if err != nil && !st.Child.isAlive() { // its shim has removed the cgroup
		_, _ = r.Thaw(ctx, id)
		return task.ErrEnded
	}
	return errors.Join(ctxErr, err)
}

// Thaw lets a frozen task continue.
func (r *Runtime) Thaw(_ context.Context, id string) (wasFrozen bool, err error) {
	wasFrozen, err = r.thaw(r.dir(id))
	if errors.Is(err, os.ErrNotExist) {
		return false, nil // the task isn't frozen, or has been removed
	}
	if err != nil {
		return false, fmt.Errorf("cannot thaw task %q: %w", id, err)
	}
	return wasFrozen, nil
}

func (r *Runtime) thaw(dir string) (wasFrozen bool, err error) {
	method, err := os.Readlink(filepath.Join(dir, frozenFile))
	if err != nil {
		return false, err
	}
	var l launch
	var st state
	if err := errors.Join(load(dir, launchFile, &l), load(dir, stateFile, &st)); err != nil {
		return false, err
	}
	wasFrozen, err = r.freezerOf(&l, st, method).thaw()
	if err != nil && !errors.Is(err, os.ErrNotExist) { // the cgroup is gone if the task has ended
		return false, err
	}
	// The file is removed last, so that an agent that is killed meanwhile still finds the task frozen.
	if err := os.Remove(filepath.Join(dir, frozenFile)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return false, err
	}
	return wasFrozen && st.Child.isAlive(), nil
}

// lockThawed waits until the task in a folder isn't frozen, and keeps it so until unlock is called. A command that
// started meanwhile would escape the signals. In a frozen cgroup, it would block a thread of the agent in vfork(2), and
// the next garbage collection would wait for that.
func lockThawed(ctx context.Context, dir string) (unlock func(), err error) {
	ctxErr := pollUntil(ctx, func() bool {
		unlock, err = lockFolder(ctx, dir, unix.LOCK_SH)
		if err != nil || !isMarkedFrozen(dir) {
			return true
		}
		unlock()
		return false
	})
	return unlock, errors.Join(ctxErr, err)
}

func isMarkedFrozen(dir string) bool {
	_, err := os.Lstat(filepath.Join(dir, frozenFile))
	return err == nil
}

// lockFolder locks a task's folder against other processes, too.
func lockFolder(ctx context.Context, dir string, how int) (unlock func(), err error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	ctxErr := pollUntil(ctx, func() bool {
		err = unix.Flock(int(f.Fd()), how|unix.LOCK_NB)
		return err != unix.EWOULDBLOCK && err != unix.EINTR
	})
	if err != nil {
		f.Close()
		return nil, errors.Join(ctxErr, err)
	}
	return func() {
		_ = unix.Flock(int(f.Fd()), unix.LOCK_UN) // a child that is being started may still have the file
		f.Close()
	}, nil
}
