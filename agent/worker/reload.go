package worker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/wake"
)

// signalTimeout is how long a runtime may take to send a signal.
const signalTimeout = 10 * time.Second

// reloadScript is a script of orch's library that makes a program use its new files, as a signal does for others.
const reloadScript = "/opt/orch/reload.sh"

// reloadScriptTimeout limits one attempt to run reloadScript.
const reloadScriptTimeout = 20 * time.Second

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
			if err := a.load(ctx, wanted, wanted.Signals(loaded), a.hasReloadScript()); err != nil {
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

// load writes the files of a revision, runs reloadScript if asked to, sends signals, and reports that. Sidecars get the
// files, but no signals.
func (a *actor) load(ctx context.Context, r task.Revision, signals []string, runsScript bool) error {
	if len(r.Files) != len(a.t.Files) {
		return errors.New("the engine did not send all of its files: the leader's log has the reason")
	}
	if err := a.runtime.Rewrite(a.t.ID, r.Files); err != nil {
		return err
	}
	a.sidecars.prepare() // assigns the files to them, too
	if runsScript {
		if err := a.runReloadScript(ctx); err != nil {
			return err
		}
	}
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

// hasReloadScript reports whether the task has reloadScript. A sidecar only shares the file.
func (a *actor) hasReloadScript() bool {
	isScript := func(f *api.TaskFile) bool { return f.Path == reloadScript }
	return task.MainID(a.t.ID) == a.t.ID && slices.ContainsFunc(a.t.Files, isScript)
}

func (a *actor) runReloadScript(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, reloadScriptTimeout)
	defer cancel()
	exit, output, err := a.concealResult(a.checkCommand(ctx)(limited, []string{"sh", reloadScript}))
	if err != nil {
		return fmt.Errorf("cannot run %s: %w", reloadScript, err)
	}
	if exit != 0 {
		return fmt.Errorf("%s exited with code %d: %s", reloadScript, exit, strings.TrimSpace(output))
	}
	return nil
}
