package operation

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state/phrase"
	"orch/internal/bytesize"
)

// How a move copies while its tasks run. Each pass transfers what has changed since the previous one, so the passes get
// shorter: say 10 min, 20 s, 3 s and 2.9 s. Once they stop shrinking, the latest one predicts the last pass, for which
// the tasks are stopped. If that downtime would exceed the operator's MaxStop, the move waits, and measures again after
// a pause.
//
// op.Work is the target's result for the current pass, op.Seq numbers the passes and steps, and op.Passes is the
// history.

const (
	// The target needs room for the volumes, for a tenth more and for minMargin, as they grow while they are copied.
	minMargin = 64 << 20
	// Passes go on while each saves a tenth of the one before, and at least minGain.
	minGain = 50 * time.Millisecond
	// minPause is the least time between the passes of a move that waits.
	minPause = 30 * time.Second
	// maxRecordedPasses is how many passes a row remembers: the first one, and the newest.
	maxRecordedPasses = 5
	// firstPassTimeout allows for terabytes over a slow link.
	firstPassTimeout = 7 * 24 * time.Hour
)

// lackOfRoom returns a reason if the step `check` has shown that the volumes don't fit on the target, or nil.
func (r *runner) lackOfRoom() *api.Phrase {
	for _, row := range r.rows {
		free := row.Operation.Work.Free
		size := r.sizeOnFileSystem(free)
		if needed := withMargin(size); needed > free {
			why := phrase.NoRoom(r.targetName(), bytesize.Format(free), bytesize.Format(needed))
			return r.withTrashHint(why, r.op.Target)
		}
	}
	return nil
}

// sizeOnFileSystem returns the total size of the volumes that go to one file system of the target. Reports don't name
// file systems, so those whose free space differs by at most 1% count as the same.
func (r *runner) sizeOnFileSystem(free uint64) (size uint64) {
	for _, row := range r.rows {
		work := row.Operation.Work
		if difference := max(work.Free, free) - min(work.Free, free); difference <= free/100 {
			size += work.Size
		}
	}
	return size
}

// passTimeout returns how long a pass may take.
func (r *runner) passTimeout() time.Duration {
	if len(r.op.Passes) == 0 {
		return firstPassTimeout
	}
	return waitTimeout + 2*r.passDuration(0)
}

// isPassRecorded reports whether the work of the current pass is already in the list of passes.
func (r *runner) isPassRecorded() bool {
	passes := r.op.Passes
	return len(passes) > 0 && passes[len(passes)-1].Seq == r.op.Seq
}

// recordPass adds the work that has ended to the passes, once. r.op and r.rows show the change immediately.
func (r *runner) recordPass() {
	if r.isPassRecorded() {
		return
	}
	r.update(func(op *api.VolumeOperation) {
		op.StepAt = r.timestamp() // a pause counts from here
		op.Passes = append(op.Passes, op.Work)
		if len(op.Passes) > maxRecordedPasses {
			op.Passes = slices.Delete(op.Passes, 1, 2) // the first one stays, for passTimeout
		}
	})
}

// passDuration returns how long a recorded pass took for all rows.
func (r *runner) passDuration(pass int) (sum time.Duration) {
	for _, row := range r.rows {
		sum += row.Operation.Passes[pass].Took.AsDuration()
	}
	return sum
}

// afterPass decides whether a move copies again, waits, or stops its tasks. It is called when a pass has ended, and
// again and again during the pause that may follow.
func (r *runner) afterPass() {
	hasPaused := r.isPassRecorded()
	r.recordPass()
	latest := r.passDuration(len(r.op.Passes) - 1)

	if !hasPaused && r.isWorthAnotherPass() {
		r.startPass()
		return
	}
	// While the tasks can't be stopped, a pass now and then keeps the target up to date.
	if why := firstReason(r.reasonNotToStop(), r.stopTooLong(latest)); why != nil {
		pause := max(minPause, latest)
		if r.reachedOrWake(r.op.StepAt.AsTime().Add(pause)) {
			r.startPass()
		} else {
			r.await(why)
		}
		return
	}
	// Changes have piled up during a pause, so the last pass would take longer than the one that was measured.
	if hasPaused {
		r.startPass()
		return
	}
	r.enterStop(latest)
}

func (r *runner) startPass() { r.enter(api.VolumeCopy, r.passTimeout()) }

// isWorthAnotherPass reports whether copying again right away is likely to shorten the downtime.
func (r *runner) isWorthAnotherPass() bool {
	if r.op.Wait != nil {
		return false // the wait lasts across passes, and a move that waits pauses between them
	}
	if len(r.runningTasks()) == 0 {
		return false // there is no downtime
	}
	count := len(r.op.Passes)
	if count == 1 {
		return true // the first pass has copied everything
	}
	previous := r.passDuration(count - 2)
	gain := previous - r.passDuration(count-1)
	return gain > max(previous/10, minGain)
}

// stopTooLong returns a wait if the tasks would be stopped for longer than the operator allows, or nil. It expects a
// last pass of the given duration, and a restart that takes as long as the slowest task took to become ready.
func (r *runner) stopTooLong(pass time.Duration) *api.Phrase {
	running := r.runningTasks()
	if len(running) == 0 {
		return nil
	}
	var restart time.Duration
	for _, t := range running {
		// A task enters RUNNING when it first becomes ready, so this is the time that it took to start.
		if status := t.Status; status.State == api.TaskState_TASK_STATE_RUNNING && status.StartedAt != nil {
			restart = max(restart, status.StateSince.AsTime().Sub(status.StartedAt.AsTime()))
		}
	}
	expected := pass + restart
	limit := r.op.MaxStop.AsDuration()
	if expected <= limit {
		return nil
	}
	suggested := (expected + expected/4).Truncate(time.Second) + time.Second // a quarter more, rounded up
	advice := phrase.AllowLongerStop(r.commandArgument(), r.targetName(), suggested)
	return phrase.StopTooLong(rounded(expected), rounded(pass), limit, advice)
}

// commandArgument returns how commands name the operation's first row.
func (r *runner) commandArgument() string {
	row := r.rows[0]
	if len(liveCopies(r.view, row.Id)) > 1 {
		return row.Id + " --node " + row.NodeName
	}
	return row.Id
}

// rounded returns a duration as precisely as people care about it.
func rounded(d time.Duration) time.Duration {
	if d < time.Second {
		return d.Round(time.Millisecond)
	}
	return d.Round(100 * time.Millisecond)
}
