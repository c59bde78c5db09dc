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

// redate moves the rows that a clock has dated while it was ahead back to the present, in the same order, and reports
// whether there were any. Such a backup would otherwise stay the newest: none would be due or late until its date, and
// a restore would choose it over later ones.
func (p *pass) redate(s *subject) bool {
	if p.leap < 0 { // the rows may be right
		return false
	}
	isFuture := func(t *timestamppb.Timestamp) bool { return t.AsTime().After(p.now) }
	c := &api.ChangeBackups{}
	var times, deadlines []*timestamppb.Timestamp
	for _, b := range s.backups {
		if isFuture(b.TakenAt) || isFuture(b.ExpiredAt) || isFuture(b.Check.GetAt()) || isFuture(b.OrphanedAt) {
			b = proto.CloneOf(b)
			c.Put, times = append(c.Put, b), append(times, b.TakenAt, b.ExpiredAt, b.Check.GetAt(), b.OrphanedAt)
		}
	}
	for _, run := range slices.Concat(s.open, s.ended) {
		if isFuture(run.CreatedAt) || isFuture(run.EndedAt) {
			run = proto.CloneOf(run)
			c.PutRuns, times = append(c.PutRuns, run), append(times, run.CreatedAt, run.EndedAt)
			deadlines = append(deadlines, run.Deadline)
		}
	}
	times = filter(times, isFuture)
	slices.SortFunc(times, func(a, b *timestamppb.Timestamp) int { return a.AsTime().Compare(b.AsTime()) })
	if len(times) == 0 || !state.IsMisdated(times[len(times)-1].AsTime(), p.now) {
		return false
	}
	ahead := times[len(times)-1].AsTime().Sub(p.now)
	at := first(s.backups, func(b *api.Backup) bool { return !isFuture(b.TakenAt) }).GetTakenAt().AsTime()
	for _, t := range times {
		at = span.Later(at.Add(time.Nanosecond), t.AsTime().Add(-ahead))
		t.Seconds, t.Nanos = at.Unix(), int32(at.Nanosecond())
	}
	for _, t := range filter(deadlines, isFuture) {
		t.Seconds -= int64(ahead.Seconds())
	}
	p.propose(c)
	return true
}
