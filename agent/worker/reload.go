package worker

import (
	"context"
	"errors"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/wake"
)

// signalTimeout is how long a runtime may take to send a signal.
const signalTimeout = 10 * time.Second

// revisions returns the revision that the task should have, and the id of the one that it has.
func (a *actor) revisions() (wanted task.Revision, loadedID string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.revision, a.status.Revision
}

// keepReloading keeps the files of a running task up to date until ctx ends.
func (a *actor) keepReloading(ctx context.Context) {
	var loaded []*api.TaskFile // nil while they are unknown; each file then counts as changed
	// A failed attempt may have rewritten some of the files. So they have to be loaded again even if the engine
	// returns to the revision in the status.
	hasFailed := false
	for ctx.Err() == nil {
		wanted, loadedID := a.revisions()
		if wanted.ID != loadedID || hasFailed {
			if err := a.load(ctx, wanted, wanted.Signals(loaded)); err != nil {
				hasFailed = true
				loaded = nil
				a.update(func(s *api.TaskStatus) { s.ReloadError = err.Error() })
				wake.Sleep(ctx, retryDelay)
				continue
			}
		}
		hasFailed = false
		loaded = wanted.Files
		select {
		case <-ctx.Done():
		case <-a.revised.C():
		}
	}
}

// load writes the files of a revision, sends signals, and reports that. Sidecars get the files, but no signals.
func (a *actor) load(ctx context.Context, r task.Revision, signals []string) error {
	if len(r.Files) != len(a.t.Files) {
		return errors.New("the engine did not send all of its files: the leader's log has the reason")
	}
	if err := a.runtime.Rewrite(a.t.ID, r.Files); err != nil {
		return err
	}
	a.sidecars.prepare() // assigns the files to them, too
	// Docker may thaw a container to deliver a signal, which would spoil a snapshot.
	if len(signals) > 0 {
		leave, err := a.w.gate.enter(ctx, a.t, awaitPauses)
		if err != nil {
			return nil // ctx has ended, and the status still has the earlier revision
		}
		defer leave()
	}
	// A task that dies of the signal ends ctx, and has to be reported with the revision that it died of.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), signalTimeout)
	defer cancel()
	if isSidecar := task.MainID(a.t.ID) != a.t.ID; isSidecar {
		signals = nil
	}
	for _, signal := range signals {
		if err := a.runtime.Signal(ctx, a.t.ID, signal); err != nil {
			return err
		}
	}
	a.update(func(s *api.TaskStatus) {
		s.Revision = r.ID
		s.RevisionSince = timestamppb.Now()
		s.ReloadError = ""
	})
	return nil
}
