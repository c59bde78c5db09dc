package backup

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/span"
)

// For example, the leader's clock is a year ahead for an hour, and a backup is made meanwhile. Once the clock has been
// corrected, that backup's row and its run are dated next year.

// redate moves the rows that a clock has dated while it was ahead back to the present, in the same order, and reports
// whether there were any. Such a backup would otherwise stay the newest: none would be due or late until its date, and
// a restore would choose it over later ones.
func (p *pass) redate(s *subject) bool {
	if p.leap < 0 { // the clock has jumped back and may be wrong now, so the rows may be right
		return false
	}
	change, times := p.cloneFutureRows(s)
	if len(times) == 0 {
		return false
	}
	latest := times[len(times)-1].AsTime()
	if !state.IsMisdated(latest, p.now) {
		return false // clocks may differ by up to state.ClockTolerance
	}
	// All times move back by the same amount, so that the latest becomes the present. But none moves before the newest
	// backup that is dated correctly, or before the time that precedes it.
	ahead := latest.Sub(p.now)
	newestCorrect := first(s.backups, func(b *api.Backup) bool { return !p.isFuture(b.TakenAt) })
	previous := takenAt(newestCorrect)
	for _, t := range times { // these point into the rows of change
		corrected := span.Later(previous.Add(time.Nanosecond), t.AsTime().Add(-ahead))
		t.Seconds, t.Nanos = corrected.Unix(), int32(corrected.Nanosecond())
		previous = corrected
	}
	// A deadline is rightly in the future, so it isn't among the times above. It moves back by the same amount.
	for _, run := range change.PutRuns {
		if p.isFuture(run.Deadline) {
			run.Deadline.Seconds -= int64(ahead.Seconds())
		}
	}
	p.propose(change)
	return true
}

// cloneFutureRows returns a change with a clone of each row that dates a past event in the future. It also returns
// those dates, earliest first. They point into the clones, so that correcting them corrects the change.
func (p *pass) cloneFutureRows(s *subject) (*api.ChangeBackups, []*timestamppb.Timestamp) {
	change := &api.ChangeBackups{}
	var times []*timestamppb.Timestamp
	for _, b := range s.backups {
		if slices.ContainsFunc(timesOf(b), p.isFuture) {
			b = proto.CloneOf(b)
			change.Put = append(change.Put, b)
			times = append(times, timesOf(b)...)
		}
	}
	for _, run := range slices.Concat(s.openRuns, s.endedRuns) {
		if p.isFuture(run.CreatedAt) || p.isFuture(run.EndedAt) {
			run = proto.CloneOf(run)
			change.PutRuns = append(change.PutRuns, run)
			times = append(times, run.CreatedAt, run.EndedAt)
		}
	}
	times = filter(times, p.isFuture)
	slices.SortFunc(times, func(a, b *timestamppb.Timestamp) int { return a.AsTime().Compare(b.AsTime()) })
	return change, times
}

// timesOf returns all times in a backup's row. Those that aren't set are nil.
func timesOf(b *api.Backup) []*timestamppb.Timestamp {
	return []*timestamppb.Timestamp{b.TakenAt, b.ExpiredAt, b.Check.GetAt(), b.OrphanedAt}
}

func (p *pass) isFuture(t *timestamppb.Timestamp) bool { return t.AsTime().After(p.now) }
