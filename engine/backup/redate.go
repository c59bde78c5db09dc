package backup

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
)

// redate moves the rows that a clock has dated while it was ahead back to the present, in the same order, and reports
// whether there were any. Such a backup would otherwise stay the newest: none would be due or late until its date, and
// a restore would choose it over later ones.
func (p *pass) redate(s *subject) bool {
	if p.leap < 0 { // the rows may be right
		return false
	}
	isWrong := func(t *timestamppb.Timestamp) bool { return state.IsMisdated(t.AsTime(), p.now) }
	c := &api.ChangeBackups{}
	var times, deadlines []*timestamppb.Timestamp
	for _, b := range s.backups {
		if isWrong(b.TakenAt) || isWrong(b.ExpiredAt) || isWrong(b.Check.GetAt()) {
			b = proto.CloneOf(b)
			c.Put, times = append(c.Put, b), append(times, b.TakenAt, b.ExpiredAt, b.Check.GetAt())
		}
	}
	for _, run := range slices.Concat(s.open, s.ended) {
		if isWrong(run.CreatedAt) || isWrong(run.EndedAt) {
			run = proto.CloneOf(run)
			c.PutRuns, times = append(c.PutRuns, run), append(times, run.CreatedAt, run.EndedAt)
			deadlines = append(deadlines, run.Deadline)
		}
	}
	if times == nil {
		return false
	}
	var latest time.Time
	for _, t := range times {
		latest = later(latest, t.AsTime())
	}
	for _, t := range filter(append(times, deadlines...), isWrong) {
		moved := p.now.Add(t.AsTime().Sub(latest))
		t.Seconds, t.Nanos = moved.Unix(), int32(moved.Nanosecond())
	}
	p.propose(c)
	return true
}
