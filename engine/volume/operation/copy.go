package operation

import (
	"cmp"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state/phrase"
	"orch/internal/bytesize"
)

const (
	// The target needs room for the volumes, for a tenth more and for minMargin, as they grow while they are copied.
	minMargin = 64 << 20
	// Passes go on while each saves a tenth of the one before, and at least minGain.
	minGain = 50 * time.Millisecond
	// calmPause is the least time between the passes of a move that waits.
	calmPause  = 30 * time.Second
	keptPasses = 5
)

// checked continues if the target has room. Rows with about the same free space count as being on one file system.
func (r *run) checked() {
	for _, row := range r.rows {
		free, size := row.Operation.Work.Free, uint64(0)
		for _, other := range r.rows {
			if w := other.Operation.Work; max(w.Free, free)-min(w.Free, free) <= free/100 {
				size += w.Size
			}
		}
		if need := size + size/10 + minMargin; need > free {
			r.abort(api.OutcomeFailed, phrase.NoRoom(r.target(), bytesize.Format(free), bytesize.Format(need)))
			return
		}
	}
	r.proceed()
}

// passTimeout returns how long a pass may take. The first one may be terabytes over a slow link.
func (r *run) passTimeout() time.Duration {
	if len(r.op.Passes) == 0 {
		return 7 * 24 * time.Hour
	}
	return waitTimeout + 2*r.took(0)
}

// recordPass adds the work that has ended to the passes, once.
func (r *run) recordPass() {
	if n := len(r.op.Passes); n > 0 && r.op.Passes[n-1].Seq == r.op.Seq {
		return
	}
	r.set(func(op *api.VolumeOperation) {
		op.StepAt = r.stamp() // a pause counts from here
		if op.Passes = append(op.Passes, op.Work); len(op.Passes) > keptPasses {
			op.Passes = slices.Delete(op.Passes, 1, 2)
		}
	})
}

// took returns how long a recorded pass took for all rows.
func (r *run) took(pass int) (sum time.Duration) {
	for _, row := range r.rows {
		sum += row.Operation.Passes[pass].Took.AsDuration()
	}
	return sum
}

// copied decides after a pass whether to copy again, to wait, or to stop the tasks.
func (r *run) copied() {
	r.recordPass()
	n, fresh := len(r.op.Passes), r.changes != nil
	last := r.took(n - 1)
	shrinks := n == 1 || last < r.took(n-2)-max(r.took(n-2)/10, minGain)
	why := cmp.Or(r.unstoppable(), r.tooLong(last))
	switch {
	case fresh && shrinks && r.op.Wait == nil && len(r.running()) > 0:
		r.enter(api.VolumeCopy, r.passTimeout())
	case why == nil && fresh:
		r.stop(last)
	case why == nil: // after a pause, the last pass would be longer than the one that was measured
		r.enter(api.VolumeCopy, r.passTimeout())
	case r.passed(r.op.StepAt.AsTime().Add(max(calmPause, last))):
		r.enter(api.VolumeCopy, r.passTimeout())
	default:
		r.await(why)
	}
}

// tooLong returns a wait if the tasks would be stopped for longer than the operator allows, or nil.
func (r *run) tooLong(pass time.Duration) *api.Phrase {
	running, restart := r.running(), time.Duration(0)
	for _, t := range running {
		if st := t.Status; st.State == api.TaskState_TASK_STATE_RUNNING && st.StartedAt != nil {
			restart = max(restart, st.StateSince.AsTime().Sub(st.StartedAt.AsTime()))
		}
	}
	expected, limit := pass+restart, r.op.MaxStop.AsDuration()
	if len(running) == 0 || expected <= limit {
		return nil
	}
	enough := (expected + expected/4).Truncate(time.Second) + time.Second
	return phrase.StopTooLong(rounded(expected), rounded(pass), limit,
		phrase.AllowLongerStop(r.named(), r.target(), enough))
}

// named returns how commands name the operation's first row.
func (r *run) named() string {
	row := r.rows[0]
	if len(current(r.view, row.Id)) > 1 {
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
