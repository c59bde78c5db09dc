package operation

import (
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// The leader's loop for operations. Each call takes an operation at most one step further. The steps are:
//
//   - move: check, prepare, copy, stop, last_pass, start, monitor
//   - import: receive, prepare, stop, start, monitor
//   - restore and recovery: restore, prepare, stop, start, monitor
//   - backup: copy, prepare, stop, last_pass, start
//
// Entering start is the commit. The loop does no work itself: the target's agent copies the data, and package reconcile
// prepares and stops the tasks. Both act on the step in the rows, and the loop waits for their results.

// How long steps may take. Nodes that go down and errors of the work end an operation sooner.
const (
	checkTimeout   = 30 * time.Minute // the source walks all files
	prepareTimeout = 15 * time.Minute
	receiveTimeout = 48 * time.Hour
	startTimeout   = 10 * time.Minute
	waitTimeout    = time.Hour // for a shorter pass, the end of a job or other replicas
)

// Next returns the commands that advance the operations and pauses in progress, and when to call it again. Its
// decisions depend on volumes, tasks, nodes, stacks and the runs of backups.
func Next(v state.View, now time.Time) (commands []*api.Command, wake time.Time) {
	commands = endOrphanedRuns(v, now)
	byID := map[string][]*api.Volume{}
	for _, row := range v.BusyVolumes() {
		byID[row.Operation.Id] = append(byID[row.Operation.Id], row)
	}
	// Two moves must not each stop a replica while counting on the other one to serve.
	var stopping []string
	isChanged := map[string]bool{} // by the ids of operations
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		r := newRunner(v, byID[id], now)
		r.stopping = stopping
		r.advance()
		if r.op.Halts() { // it is in the step stop or last_pass, even if advance has only just entered that
			stopping = append(stopping, r.op.Slots...)
		}
		// A change of the rows causes another call, so only an operation without one needs a timer.
		if r.changes != nil {
			isChanged[id] = true
			commands = append(commands, &api.Command{Kind: &api.Command_Changes{Changes: r.changes}})
		} else {
			wake = span.Earlier(wake, r.wake)
		}
	}
	for _, row := range v.PausingVolumes() {
		if row.Pause == nil || isChanged[row.Operation.GetId()] { // a second change of the row would be refused
			continue
		}
		changed, at := advancePause(v, row, now)
		if changed != nil {
			changes := &api.Changes{Volumes: &api.ChangeVolumes{Put: []*api.Volume{changed}}}
			commands = append(commands, &api.Command{Kind: &api.Command_Changes{Changes: changes}})
		}
		wake = span.Earlier(wake, at)
	}
	return commands, wake
}

// advance takes the step that is due, if any.
func (r *runner) advance() {
	if r.op.Committed() {
		r.watchSuccessors()
		return
	}
	if end := r.obstacle(); end != nil {
		r.abort(end.outcome, end.why)
		return
	}
	if r.op.Step == api.VolumeRestoring {
		r.collectRuns() // isStepDone reads the results from the rows
	}
	// No node is nil here, because a removed node is an obstacle.
	isDown := func(n *api.Node) bool { return n.Status != api.NodeUp }
	if slices.ContainsFunc(r.neededNodes(), isDown) {
		return // it may still come back within nodeDownTimeout, for which obstacle has set r.wake
	}
	if r.isStepDone() {
		r.finishStep()
	}
}

// finishStep evaluates the result of a step before the commit, and goes on from there.
func (r *runner) finishStep() {
	switch r.op.Step {
	case api.VolumeCheck:
		if why := r.lackOfRoom(); why != nil {
			r.abort(api.OutcomeFailed, why)
			return
		}
	case api.VolumeCopy:
		if r.isMove() {
			r.afterPass() // a move may need further passes
			return
		}
	case api.VolumeReceive, api.VolumeRestoring:
		r.recordPass() // the commit takes the mark of the new generation from it
	default: // the other steps have no result to evaluate
	}
	r.proceed()
}

// isStepDone reports whether the tasks and the target have done their part in a step before the commit.
func (r *runner) isStepDone() bool {
	switch r.op.Step {
	case api.VolumePrepare:
		return r.unpreparedSuccessor() == nil && !r.lacksSuccessor()
	case api.VolumeStop:
		return r.haveTasksStopped()
	case api.VolumeLastPass:
		return r.haveTasksStopped() && r.isWorkDone()
	default:
		return r.isWorkDone()
	}
}

// proceed enters the next step in the table of package volumeop, up to the commit.
func (r *runner) proceed() {
	steps := volumeop.StepsOf(r.op, r.view.Node(r.op.Source)) // without the stop, if a recovery's source is lost
	i := slices.Index(steps, r.op.Step)
	if i < 0 {
		return // the step of a newer engine ends at its deadline
	}
	switch next := steps[i+1]; next { // a step before the commit is never the last
	case api.VolumePrepare:
		r.enter(next, prepareTimeout)
	case api.VolumeCopy:
		r.enter(next, r.passTimeout())
	case api.VolumeStop:
		r.stopOrWait()
	case api.VolumeLastPass:
		r.enter(next, r.lastPassTimeout())
	case api.VolumeStart:
		r.commit()
	default: // the other steps begin an operation, or follow its commit
	}
}

// lastPassTimeout returns how long the last pass may take. The deadline of the stop is never extended, and a backup
// may shorten it with its max_pause.
func (r *runner) lastPassTimeout() time.Duration {
	if !r.isBackup() {
		return keepDeadline
	}
	remaining := r.op.Deadline.AsTime().Sub(r.now)
	return min(r.op.MaxStop.AsDuration(), remaining) // a backup's MaxStop is its max_pause
}

// stopOrWait stops the tasks, unless they have to wait for something, such as the end of a job. A move doesn't come
// here: afterPass decides when its tasks stop.
func (r *runner) stopOrWait() {
	if why := r.reasonNotToStop(); why != nil {
		r.await(why)
		r.stopBlockedJobs() // a job that waits for the data which this operation brings would never end
		return
	}
	r.enterStop(0) // only a move has an estimate of its last pass to allow for in the deadline
}

// await records why the tasks can't be stopped yet. The first reason sets the deadline.
func (r *runner) await(why *api.Phrase) {
	w := &api.Wait{ReasonPhrase: why, Since: r.timestamp(), Deadline: timestamppb.New(r.now.Add(waitTimeout))}
	if old := r.op.Wait; old != nil {
		if phrase.Same(phrase.ReasonOf(old), why) {
			return
		}
		w.Since, w.Deadline = old.Since, old.Deadline
	}
	r.update(func(op *api.VolumeOperation) {
		op.Wait = w
		if op.Deadline.AsTime().Before(w.Deadline.AsTime()) { // the step must not time out during the wait
			op.Deadline = w.Deadline
		}
	})
}
