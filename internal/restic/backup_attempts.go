package restic

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
)

// backupAttempts holds what the runs of `restic backup` for one snapshot share.
type backupAttempts struct {
	repo       Repository
	call       call // its arguments only name what is saved
	options    BackupOptions
	out        backupOutput
	incomplete []string // ids of the snapshots that restic has saved without some files
}

// run makes up to three attempts. If it succeeds, b.out has the summary.
func (b *backupAttempts) run(ctx context.Context) error {
	b.call.stdout = &lineWriter{line: b.out.add}
	isFolder := b.call.stdin == nil // Unlike a stream, it can be read again.
	hasParent := b.options.Parent != ""

	err := b.attempt(ctx)
	switch {
	case errors.Is(err, ErrNoRepository):
		if err := b.repo.create(ctx); err != nil {
			return err
		}
		b.out.summary.ParentMissing = hasParent
		err = b.attemptWithParent(ctx, "")
	case isFolder && hasParent && errors.Is(err, ErrNoSnapshot):
		b.out.summary.ParentMissing = true
		err = b.attemptWithParent(ctx, "")
	case isFolder && hasParent && isDamageOfSnapshot(err, b.options.Parent):
		// restic 0.14 ignores a parent that it can't read, but newer versions fail.
		err = b.attemptWithParent(ctx, "")
	}
	if len(b.incomplete) == 0 {
		return err
	}
	if isFolder {
		// restic also calls a snapshot incomplete if it has saved again what the parent has lost. Against the new
		// snapshot, it only reads what is really missing.
		err = b.attemptWithParent(ctx, b.out.summary.ID)
	}
	// The cluster has no record of incomplete snapshots, so nothing else would remove them. `restic restore latest`
	// would choose one unless a complete one has followed, so only then is it harmless if they stay.
	forgetErr := b.repo.removeSnapshots(ctx, b.incomplete)
	if err != nil && forgetErr != nil {
		return fmt.Errorf("%w; the incomplete snapshots %.8s were not removed: %v", err, b.incomplete, forgetErr)
	}
	return err
}

func isDamageOfSnapshot(err error, id string) bool {
	return errors.Is(err, ErrDamaged) && strings.Contains(err.Error(), "load snapshot "+id[:8])
}

func (b *backupAttempts) attemptWithParent(ctx context.Context, parent string) error {
	b.options.Parent = parent
	return b.attempt(ctx)
}

func (b *backupAttempts) attempt(ctx context.Context) error {
	c := b.call
	c.args = append(b.options.args(), c.args...)
	c.isBusy = b.isBusy
	skipped := skippedFiles{dir: c.dirName}
	if b.options.Untrusted {
		c.take = skipped.take
	}
	b.out.summary.ID = ""
	msgs, err := b.repo.write(ctx, c)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, errIncomplete) && skipped.onlyGone(): // Tasks have deleted files, which is no failure.
		return nil
	case errors.Is(err, errIncomplete) && isID(b.out.summary.ID):
		b.incomplete = append(b.incomplete, b.out.summary.ID)
	case b.options.Untrusted && !skipped.anyElse && msgs.has("snapshot is empty"):
		return errEmptied
	}
	return err
}

// isBusy counts restic's status as progress, because a walk over unchanged files causes hardly any traffic.
func (b *backupAttempts) isBusy() bool {
	if b.out.advanced.Swap(false) {
		return true
	}
	return b.call.isBusy != nil && b.call.isBusy()
}

// backupOutput reads the output of `restic backup --json`.
type backupOutput struct {
	progress func(Progress)
	advanced atomic.Bool // counted has changed since the last check for a stall
	counted  uint64      // the sum of the counters in the last status
	summary  Summary
}

func (o *backupOutput) add(line []byte) {
	var m struct {
		Type       string `json:"message_type"`
		TotalFiles uint64 `json:"total_files"`
		FilesDone  uint64 `json:"files_done"`
		TotalBytes uint64 `json:"total_bytes"`
		BytesDone  uint64 `json:"bytes_done"`
		ID         string `json:"snapshot_id"`
		Size       uint64 `json:"total_bytes_processed"`
		Files      uint64 `json:"total_files_processed"`
		Added      uint64 `json:"data_added"`
	}
	if json.Unmarshal(line, &m) != nil {
		return
	}
	switch m.Type {
	case "status":
		if counted := m.TotalFiles + m.FilesDone + m.BytesDone; counted != o.counted {
			o.counted = counted
			o.advanced.Store(true)
		}
		if o.progress != nil {
			o.progress(Progress{Done: m.BytesDone, Size: m.TotalBytes})
		}
	case "summary":
		o.summary.ID = m.ID
		o.summary.Size = m.Size
		o.summary.Files = m.Files
		o.summary.Added += m.Added // over all tries
	}
}
