// Package localcopy makes local copies of volumes as they were at one moment, and manages those that backups read.
//
// Passes run in child processes of the kind child.LocalCopy, so a program that uses a Copy, even a test, must run Main
// for those. A warm pass runs while tasks may write, and the last pass while they can't.
package localcopy

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"orch/agent/volume/copier"
	"orch/agent/volume/copyjob"
	"orch/internal/atomicfile"
	"orch/internal/child"
)

// Copy is a copy of a folder on the same host. Its methods must not be called concurrently.
type Copy struct {
	From string
	// To is made equal to From, whatever it contains, and gets its owner and mode. It is created if necessary.
	To string
	// Memory is a folder for what is kept between passes. It is created if necessary. Without it, each pass reads all.
	Memory string
	// Durable makes Finish and Take return only when the copy is on disk. That is no part of Take's pause.
	Durable  bool
	Progress func(done, size uint64) // may be nil
	// MaxPass, unless it is 0, makes Warm fail with ErrSlow if its passes don't get shorter than that.
	MaxPass time.Duration

	store *Store // that keeps it for backups, or nil
}

// Stats is the result of a pass.
type Stats = copier.Stats

const (
	// warmPasses is the most passes that Warm runs.
	warmPasses = 5
	// quickPass is the duration of a pass during which too little changes to be worth another.
	quickPass = 250 * time.Millisecond
)

// isWorthRepeating reports whether another pass is likely to leave less for the last one. before is the duration of the
// previous pass, or 0.
func isWorthRepeating(s Stats, took, before time.Duration) bool {
	if s.Read+s.Cloned == 0 || took <= quickPass {
		return false
	}
	// If the passes hardly get shorter, tasks write about as fast as the copier copies.
	return before == 0 || took < before*3/4
}

// Warm copies while tasks may write, at a low priority, and repeats that while the passes get shorter. It fails if the
// disk has no room for the copy.
func (c Copy) Warm(ctx context.Context) error {
	var before time.Duration
	for i := range warmPasses {
		began := time.Now()
		j := job{Kind: warm, CheckRoom: i == 0, Sync: c.Durable}
		stats, err := c.run(ctx, j, nil)
		if isNoRoom(err) && c.store != nil && c.store.makeRoom(ctx) {
			stats, err = c.run(ctx, j, nil)
		}
		took := time.Since(began)
		if err != nil {
			return err
		}
		isLast := !isWorthRepeating(stats, took, before)
		before = took
		if isLast {
			break
		}
	}
	if c.MaxPass > 0 && before > c.MaxPass {
		return ErrSlow
	}
	return nil
}

// ErrSlow says that tasks change their files faster than a last pass could copy them in time.
var ErrSlow = errors.New("the passes don't get short enough")

// Finish runs the last pass. It fails if anything writes to From meanwhile.
func (c Copy) Finish(ctx context.Context) (Stats, error) {
	stats, err := c.run(ctx, job{Kind: last}, nil)
	if err == nil {
		err = c.complete(ctx)
	}
	return stats, err
}

// run does a job in a child process. ready, if set, is called once that has started.
func (c Copy) run(ctx context.Context, j job, ready func() error) (Stats, error) {
	// The mark is removed before anything changes, or Check would accept the copy after an interrupted pass.
	if c.Memory != "" {
		if err := removeDurably(c.mark()); err != nil {
			return Stats{}, err
		}
	}
	j.From = c.From
	j.To = c.To
	j.Memory = c.Memory
	call := copyjob.Call{Child: child.LocalCopy, Kind: j.Kind, Job: j, Ready: ready}
	if c.Progress != nil {
		call.Progress = func(s Stats) { c.Progress(s.Done, s.Size) }
	}
	stats, err := copyjob.Run(ctx, call)
	switch {
	case isNoRoom(err) && c.store != nil:
		err = fmt.Errorf(`%w; free some space, or back up without a snapshot: consistency = "live", or dump(...)`, err)
	case isNoRoom(err):
		err = fmt.Errorf("%w; free some space and try again", err)
	}
	return stats, err
}

// mark returns the path of the file that exists from the end of a last pass until the next pass. A copy that isn't
// synced may not survive a reboot, so the file has the id of the current boot. For a durable copy, it has anyBoot.
func (c Copy) mark() string { return filepath.Join(c.Memory, "complete") }

// complete ends a last pass that has succeeded.
func (c Copy) complete(ctx context.Context) error {
	valid := bootID()
	if c.Durable {
		if _, err := c.run(ctx, job{Kind: flush, Sync: true}, nil); err != nil {
			return err
		}
		valid = anyBoot
	}
	if c.Memory == "" {
		return nil
	}
	return os.WriteFile(c.mark(), []byte(valid), 0o600)
}

// Check returns an error unless To still has the result of Finish or Take. Call it before reading a copy that an
// earlier step has made: since then, the Store may have deleted it, or the host may have lost power. It needs Memory.
func (c Copy) Check() error {
	valid, err := os.ReadFile(c.mark())
	if err == nil {
		_, err = os.Stat(c.To)
	}
	switch {
	case errors.Is(err, os.ErrNotExist):
		return errors.New("the local snapshot is incomplete, or was deleted to free space: start the backup again")
	case err != nil:
		return fmt.Errorf("cannot check the local snapshot: %w", err)
	case string(valid) != anyBoot && string(valid) != bootID():
		return errors.New("the host has restarted since the local snapshot was taken: start the backup again")
	}
	return nil
}

// anyBoot is the content of the mark of a durable copy.
const anyBoot = "durable"

func bootID() string {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // without /proc, no child process starts
	return "boot " + string(id)
}

// removeDurably removes a mark. One that would be valid after a power cut must not come back.
func removeDurably(mark string) error {
	valid, _ := os.ReadFile(mark)
	if err := os.Remove(mark); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if string(valid) != anyBoot {
		return nil
	}
	return atomicfile.Sync(filepath.Dir(mark))
}
