package rollout

import (
	"time"

	"orch/engine/api"
	"orch/engine/spec/hours"
)

// An op may name weekly hours in Op.During, and its duration then only runs within them. For example, if the hours are
// 9:00 to 17:00 on weekdays, a pause of 2 hours that begins on Friday at 16:00 ends on Monday at 10:00.

// after returns when d has passed since from, counting only time within op's hours, if it has any.
func (s *step) after(op *api.Op, from time.Time, d time.Duration) time.Time {
	if op.During == "" {
		return from.Add(d)
	}
	h, known := s.hours[op.During] // an op may ask for each of a thousand slots
	if !known {
		h, _ = hours.Parse(op.During) // begin refuses invalid hours
		if s.hours == nil {
			s.hours = map[string]*hours.Hours{}
		}
		s.hours[op.During] = h
	}
	if h == nil {
		return from.Add(d)
	}
	return h.After(from, d)
}

// endOfDuration returns when op's duration has passed since from. An op with hours always ends within them: if there
// was no leader at that time, it is due now or when its hours start again.
func (s *step) endOfDuration(op *api.Op, from time.Time) time.Time {
	if s.skipsDuration(op) {
		return from
	}
	at := s.after(op, from, op.Duration.AsDuration())
	if op.During != "" && at.Before(s.now) {
		return s.after(op, s.now, 0) // now, or the next start of the hours
	}
	return at
}
