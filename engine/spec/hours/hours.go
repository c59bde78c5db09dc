// Package hours computes with weekly hours, such as "Mon-Fri 09:00-17:00 Europe/Berlin". Rollouts wait
// for them, or count only time within them. The package is pure but for the database of time zones, which
// is the host's or, if it has none, the binary's own.
package hours

import (
	"time"
	_ "time/tzdata" // for hosts without a database of time zones
)

// Hours are parts of a week in a time zone. Each part includes its start but not its end.
type Hours struct {
	spans []span
	zone  *time.Location
}

// span is a part of some days. Times are minutes since midnight; to is more than a day's if the span ends
// on the next day.
type span struct {
	days     [7]bool // by time.Weekday
	from, to int
}

// maxSpans is how many parts After adds up at most. For a longer duration, After returns the end of the last of them.
const maxSpans = 1000

// After returns when d has passed since t, counting only time within the hours. The result is within the
// hours, too: with d = 0 it is t, or the next time at which they start.
func (h *Hours) After(t time.Time, d time.Duration) time.Time {
	for range maxSpans {
		begin, end := h.next(t)
		length := end.Sub(begin)
		if d < length {
			return begin.Add(d)
		}
		d -= length
		t = end
	}
	return t
}

// commonHorizon is how far ahead NextCommon looks. Hours repeat each week, but a change to summer time may take one
// week's overlap away.
const commonHorizon = 15 * 24 * time.Hour

// NextCommon returns the first time from t on that is within all of the hours, or zero if there is none.
func NextCommon(all []*Hours, t time.Time) time.Time {
	for limit := t.Add(commonHorizon); t.Before(limit); {
		latest := t
		for _, h := range all {
			if begin := h.After(t, 0); begin.After(latest) {
				latest = begin
			}
		}
		if latest.Equal(t) {
			return t
		}
		t = latest
	}
	return time.Time{}
}

// next returns the rest of the part that contains t, or else the next one. Of parts that begin together, it returns the
// longest.
func (h *Hours) next(t time.Time) (begin, end time.Time) {
	for _, s := range h.spans {
		spanBegin, spanEnd, ok := s.next(t, h.zone)
		if !ok {
			continue
		}
		isEarlier := begin.IsZero() || spanBegin.Before(begin)
		isLonger := spanBegin.Equal(begin) && spanEnd.After(end)
		if isEarlier || isLonger {
			begin, end = spanBegin, spanEnd
		}
	}
	return begin, end
}

// next returns the first occurrence of a span that ends after t, without what is before t.
func (s span) next(t time.Time, zone *time.Location) (begin, end time.Time, ok bool) {
	local := t.In(zone)
	year, month, today := local.Date()
	// Yesterday's occurrence may reach into today. It takes two weeks, because the change to summer time may skip one.
	for daysAhead := -1; daysAhead <= 14; daysAhead++ {
		weekday := (int(local.Weekday()) + daysAhead + 7) % 7
		if !s.days[weekday] {
			continue
		}
		begin = time.Date(year, month, today+daysAhead, 0, s.from, 0, 0, zone)
		end = time.Date(year, month, today+daysAhead, 0, s.to, 0, 0, zone)
		if !end.After(begin) || !end.After(t) {
			continue // the clocks skip it, or it is over
		}
		if begin.Before(t) {
			begin = t
		}
		return begin, end, true
	}
	return time.Time{}, time.Time{}, false
}
