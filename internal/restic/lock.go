package restic

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"
)

const (
	staleAfter  = 30 * time.Minute // restic's rule; a process that lives renews its lock every 5 minutes
	lockTimeout = time.Minute
)

// lock is a lock file of restic.
type lock struct {
	Time     time.Time
	Hostname string
	PID      int
}

// write runs a call that changes the repository. If that is locked, it removes stale locks, and waits for others.
func (r Repository) write(ctx context.Context, c call) (*messages, error) {
	msgs, err := r.run(ctx, c)
	if !errors.Is(err, ErrLocked) {
		return msgs, err
	}
	const tries = 4
	pause := cmp.Or(r.LockTimeout, lockTimeout) / (tries - 1)
	for try := 1; ; try++ {
		if err := r.removeStaleLocks(ctx); err != nil {
			return msgs, fmt.Errorf("cannot remove stale locks: %w", err)
		}
		if msgs, err = r.run(ctx, c); !errors.Is(err, ErrLocked) {
			return msgs, err
		}
		if try == tries {
			return msgs, fmt.Errorf("%w; if that process is gone, its lock is removed once it is %d minutes old",
				err, int(staleAfter.Minutes()))
		}
		r.reportRetry(err.Error())
		select {
		case <-ctx.Done():
			return msgs, fmt.Errorf("%w: %w", context.Cause(ctx), err)
		case <-time.After(pause):
		}
	}
}

// removeStaleLocks removes the locks that weren't renewed, and those of this host's processes that have ended.
func (r Repository) removeStaleLocks(ctx context.Context) error {
	ids, _, err := r.output(ctx, "list", "locks")
	if err != nil {
		return err
	}
	host, _ := os.Hostname()
	anyStale := false
	for _, id := range parseIDs(ids) {
		var l lock
		if out, _, err := r.output(ctx, "cat", "lock", id); err != nil || json.Unmarshal(out, &l) != nil {
			continue // it was released meanwhile, or restic ignores it, too
		}
		switch {
		case time.Since(l.Time) > staleAfter:
			anyStale = true
		case l.Hostname != host, isRestic(l.PID):
			continue // Its holder may be alive.
		case l.PID > 0 && syscall.Kill(l.PID, 0) == syscall.ESRCH:
			anyStale = true
		default:
			// Another program has the number now, as after a reboot. `restic unlock` would test it with SIGHUP.
			return nil
		}
	}
	if anyStale {
		_, err = r.run(ctx, call{args: []string{"unlock"}})
	}
	return err
}

// read runs a call that only reads. A lock keeps others from pruning meanwhile, but a target that is full, read-only or
// locked by a dead host must not prevent a restore. restic checks all that it reads, so without a lock, the worst
// outcome is an error.
func (r Repository) read(ctx context.Context, c call) (*messages, error) {
	msgs, err := r.run(ctx, c)
	if err == nil || msgs.hasDelivered(c) {
		return msgs, err
	}
	isLocked := errors.Is(err, ErrLocked)
	isLockRefused := ctx.Err() == nil && hasRefusedLock(msgs, err)
	if !isLocked && !isLockRefused {
		return msgs, err
	}
	c.args = append([]string{"--no-lock"}, c.args...)
	msgs, again := r.run(ctx, c)
	if isLocked && errors.Is(again, ErrDamaged) { // the holder of the lock may have moved the data
		return msgs, fmt.Errorf("%w, and can't be read meanwhile", err)
	}
	return msgs, again
}

// hasRefusedLock reports whether a call has failed because a target that responds didn't store its lock.
func hasRefusedLock(msgs *messages, err error) bool {
	if errors.Is(err, ErrStalled) || errors.Is(err, errDown) {
		return false
	}
	return msgs.has("Save(<lock/") || msgs.has("unable to create lock")
}
