// Package scratch runs a task in isolation on a folder that stands in for one of its volumes: to load a dump, replay
// a history or check a backup. The task has no network, no ports, no sidecars and no other data of its stack, and no
// engine or worker knows of it.
//
// Tasks run in a Space, which is a folder that exists for as long as anything of them may. So an agent that starts
// knows whether it has to look for what the last one left.
package scratch

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"orch/agent/task"
	"orch/agent/volume/copier"
	"orch/agent/volume/follow"
	"orch/agent/worker"
	"orch/internal/locks"
	"orch/internal/wake"
)

// Runtime is a runtime for scratch tasks.
type Runtime interface {
	worker.Runtime
	// SharesFiles reports whether the paths that tasks bind are those that this process sees.
	SharesFiles(context.Context) (bool, error)
}

// Config configures a Runner.
type Config struct {
	Cluster  string
	Dir      string // for spaces; created when the first one is opened
	Runtimes []Runtime
	Logger   *slog.Logger
}

// Runner has the spaces of a node. It is safe for concurrent use.
type Runner struct {
	cfg    Config
	open   locks.Set // by name, while a space is open or being removed
	untidy wake.Signal
}

// New returns a runner, which Run starts.
func New(cfg Config) *Runner { return &Runner{cfg: cfg} }

const (
	// removeTimeout is how long a runtime may take to remove the tasks of a space.
	removeTimeout = time.Minute
	// tidyInterval is the pause before another attempt to remove a space.
	tidyInterval = 10 * time.Second
)

// Run removes the spaces that aren't open, until ctx ends. They are left behind if an agent was killed, or if Close
// couldn't remove them.
func (r *Runner) Run(ctx context.Context) {
	r.untidy.Set()
	r.untidy.Each(ctx, func() {
		for {
			err := r.tidy(ctx)
			if err == nil || ctx.Err() != nil {
				return
			}
			r.cfg.Logger.Warn("cannot remove what a restore or a verification has left; retrying", "error", err)
			if !wake.Sleep(ctx, tidyInterval) {
				return
			}
		}
	})
}

// lockTimeout is how long tidy waits for a space before it takes it to be open.
const lockTimeout = 10 * time.Millisecond

func (r *Runner) tidy(ctx context.Context) (failed error) {
	for _, path := range follow.Paths(r.cfg.Dir) {
		name := filepath.Base(path)
		briefly, cancel := context.WithTimeout(ctx, lockTimeout)
		unlock, err := r.open.Lock(briefly, name)
		cancel()
		if err == nil {
			failed = errors.Join(failed, r.space(name).remove(ctx))
			unlock()
		}
	}
	return failed
}

// Space is a temporary folder in which tasks run, one after the other. One goroutine at a time uses it.
type Space struct {
	r      *Runner
	name   string
	dir    string
	unlock func()
}

func (r *Runner) space(name string) *Space {
	return &Space{r: r, name: name, dir: filepath.Join(r.cfg.Dir, name)}
}

// Open returns an empty space, once nothing is left of an earlier one with that name, which must be from
// follow.FileName. So after Open, no task of an earlier attempt writes to anything. The caller must call Close.
func (r *Runner) Open(ctx context.Context, name string) (s *Space, err error) {
	s = r.space(name)
	if s.unlock, err = r.open.Lock(ctx, name); err != nil {
		return nil, err
	}
	if err = s.remove(ctx); err == nil {
		err = os.MkdirAll(s.Data(), 0o711) // a task's own user must reach its folders
	}
	if err != nil {
		s.unlock()
		return nil, fmt.Errorf("cannot create a scratch folder: %w", err)
	}
	return s, nil
}

// Data returns a folder for the caller, which is removed with the space.
func (s *Space) Data() string { return filepath.Join(s.dir, "data") }

// Close removes the space with its task and its data. What it can't remove, Run does later.
func (s *Space) Close() {
	err := s.remove(context.Background())
	s.unlock() // This comes first, or tidy would take the space to be open.
	if err != nil {
		s.r.untidy.Set()
	}
}

func (s *Space) taskID() string { return task.ScratchID(s.name) }

// marker returns the file that says that a runtime may have a task of the space.
func (s *Space) marker(runtime string) string { return filepath.Join(s.dir, runtime+".task") }

// temporary returns the folder for what replaces the other mounts of the space's task.
func (s *Space) temporary() string { return filepath.Join(s.dir, "mounts") }

func (s *Space) remove(ctx context.Context) error {
	if err := s.RemoveTask(ctx); err != nil {
		return err
	}
	return removeAll(ctx, s.dir)
}

// RemoveTask kills and removes the space's task, if it has one.
func (s *Space) RemoveTask(ctx context.Context) error {
	within, cancel := context.WithTimeout(ctx, removeTimeout)
	defer cancel()
	for _, r := range s.r.cfg.Runtimes {
		if _, err := os.Stat(s.marker(r.Name())); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := r.Remove(within, s.taskID()); err != nil {
			return err
		}
		if err := os.Remove(s.marker(r.Name())); err != nil {
			return err
		}
	}
	return removeAll(ctx, s.temporary())
}

// removeAll is os.RemoveAll that also removes read-only folders without root.
func removeAll(ctx context.Context, dir string) error {
	if _, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := copier.Clear(ctx, dir); err != nil {
		return err
	}
	return os.Remove(dir)
}
