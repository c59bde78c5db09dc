package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/agent/task"
	"orch/agent/volume/follow"
	"orch/engine/api"
	"orch/engine/api/repository"
	"orch/internal/atomicfile"
	"orch/internal/restic"
)

// progressFunc receives what work is doing, in a few words, and how many of its bytes are done. It doesn't block.
type progressFunc = func(doing string, done, size uint64)

// stepFunc does the current step of a run, until ctx ends. The node fills in the result's subject, run, step, took
// and error. The result may be nil, and is also reported with an error.
type stepFunc = func(ctx context.Context, o *api.BackupOrder, progress progressFunc) (*api.BackupWork, error)

// work does a step of any kind. Restores and volume snapshots don't wait for a turn, as a service or a rollout waits
// for them.
func (n *Node) work(ctx context.Context, o *api.BackupOrder, progress progressFunc) (*api.BackupWork, error) {
	switch o.Run.Kind {
	case api.RunBackup:
		return n.backup(ctx, o, progress)
	case api.RunForget:
		return n.inTurn(ctx, o, progress, n.forget)
	case api.RunSnapshot:
		return n.volumeSnapshot(ctx, o, progress)
	case api.RunRestore:
		return n.restore(ctx, o, progress)
	case api.RunVerify:
		return n.inTurn(ctx, o, progress, n.verify)
	}
	return nil, fmt.Errorf("its agent can't do a run of the kind %q; upgrade it with `orch bootstrap`", o.Run.Kind)
}

// maxConcurrentRuns is how many backups and checks a node works on at a time. They compete with its tasks for the disk.
const maxConcurrentRuns = 2

// inTurn does work once fewer than maxConcurrentRuns others have their turn.
func (n *Node) inTurn(
	ctx context.Context, o *api.BackupOrder, progress progressFunc, work stepFunc,
) (*api.BackupWork, error) {
	if o.Run.Replay != nil { // A restore waits for this backup of a history.
		return work(ctx, o, progress)
	}
	progress("waiting for other backups on the node", 0, 0)
	select {
	case n.turns <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	defer func() { <-n.turns }()
	progress("starting", 0, 0)
	began := time.Now()
	w, err := work(ctx, o, progress)
	if w != nil && w.Took == nil {
		w.Took = durationpb.New(time.Since(began)) // without the wait
	}
	return w, err
}

// step is the work on a step of a run.
type step struct {
	order    *api.BackupOrder
	progress atomic.Pointer[api.BackupWork]
	retrying atomic.Pointer[api.BackupWork] // if set, it is shown instead of the progress
	result   atomic.Pointer[api.BackupWork] // nil: it hasn't ended
}

// stepsOf returns the steps that orders ask for, by the ids of their runs.
func stepsOf(orders *api.BackupOrders) map[string]*follow.Work[api.BackupOrders, *step] {
	all := map[string]*follow.Work[api.BackupOrders, *step]{}
	for _, o := range orders.Orders {
		if hasWork(o.Run) {
			s := &step{order: o}
			s.advance("starting", 0, 0)
			all[o.Run.Id] = &follow.Work[api.BackupOrders, *step]{Step: s, Allowed: s.allowed, Group: o.Run.Id}
		}
	}
	return all
}

// allowed returns an error unless the orders still ask for the step.
func (s *step) allowed(orders *api.BackupOrders) error {
	for _, o := range orders.Orders {
		isSameStep := o.Run.Id == s.order.Run.Id && o.Run.Step == s.order.Run.Step
		if isSameStep && hasWork(o.Run) && !s.needsRestart(o) {
			return nil
		}
	}
	return errWithdrawn
}

// needsRestart reports whether a newer order has replaced the target of an unfinished step. That may be elsewhere, or
// refuse the old credentials.
func (s *step) needsRestart(newer *api.BackupOrder) bool {
	if s.result.Load() != nil || newer.Repository == nil {
		return false
	}
	return !proto.Equal(newer.Repository, s.order.Repository)
}

// advance is the step's progressFunc.
func (s *step) advance(doing string, done, size uint64) {
	s.progress.Store(labeled(&api.BackupWork{Doing: doing, Done: done, Size: size}, s.order.Run))
}

// retry is the restic.Repository.Retrying of the step.
func (s *step) retry(why string) {
	var w *api.BackupWork
	if why != "" {
		w = labeled(&api.BackupWork{Doing: "retrying: " + why, Retrying: true}, s.order.Run)
	}
	s.retrying.Store(w)
}

// doStep does a step, unless an earlier agent has saved its result.
func (n *Node) doStep(ctx context.Context, s *step) {
	run := s.order.Run
	result := n.savedResult(run, run.Step)
	if result == nil {
		result = n.attempt(ctx, s)
		if result == nil {
			return
		}
		if err := follow.Save(n.resultFile(run, run.Step), result, atomicfile.WriteFile); err != nil {
			n.cfg.Logger.Warn("cannot save the result of a run; a restart would repeat it", "volume", run.Subject,
				"run", run.Id, "error", err)
		}
	}
	s.result.Store(result)
	n.changed.Set()
}

// attempt does a step and returns its result, or nil if it was interrupted and may have to start again.
func (n *Node) attempt(ctx context.Context, s *step) *api.BackupWork {
	run, began := s.order.Run, time.Now()
	if run.Deadline != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadlineCause(ctx, run.Deadline.AsTime(), errDeadline)
		defer cancel()
	}
	var w *api.BackupWork
	err := n.checkCanStart(ctx, s.order)
	if err == nil {
		w, err = n.do(ctx, s.order, s.advance)
	}
	cause := context.Cause(ctx)
	// Even a success is dropped. If the step starts over for another target, doStep would take it for that result.
	if cause == errWithdrawn {
		return nil
	}
	if err != nil && n.life.Err() != nil { // The agent is stopping. A saved failure would keep the next from retrying.
		return nil
	}
	if w == nil {
		w = &api.BackupWork{}
	}
	if w.Took == nil {
		w.Took = durationpb.New(time.Since(began))
	}
	if err != nil {
		w.Error = task.NewConcealer(s.order.Loader, s.order.Job).Conceal(explain(err, cause))
		w.Snapshot = "" // With the consistency "live", `after` may fail when the upload is done.
		w.ErrorCode = repository.ErrorCode(err)
		w.Refuted = w.Refuted && cause == nil // a check that was interrupted shows nothing about the backup
		w.Unreadable = (run.Kind == api.RunVerify || run.Kind == api.RunRestore) && restic.IsUnreadable(err)
	}
	return labeled(w, run)
}

func (n *Node) checkCanStart(ctx context.Context, o *api.BackupOrder) error {
	volumes, _ := n.cfg.Keeper.Orders()
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case o.Error != "": // The engine couldn't complete the order.
		return errors.New(o.Error)
	case isPurged(volumes, n.cfg.NodeID, o.Run):
		return errPurged
	}
	return nil
}

// explain returns the text of an error, with the cause if its work was canceled. The text is never empty, and is valid
// UTF-8, or the report couldn't be sent.
func explain(err, cause error) string {
	var text string
	switch {
	case cause == nil || errors.Is(err, cause):
		text = err.Error()
	case err == context.Canceled || err == context.DeadlineExceeded:
		text = cause.Error()
	default:
		text = cause.Error() + ": " + err.Error()
	}
	return cmp.Or(strings.ToValidUTF8(text, "\uFFFD"), "it failed")
}

func labeled(w *api.BackupWork, run *api.BackupRun) *api.BackupWork {
	w.Subject = run.Subject
	w.Run = run.Id
	w.Step = run.Step
	return w
}
