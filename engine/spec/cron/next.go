package cron

import "time"

// maxShift is the largest change of a zone's offset that cron takes for daylight saving time. After a larger one, it
// follows the new time at once. cron compares the clock with the previous minute, so it sees three hours forward as 181
// minutes, and three hours back as 179. That is why Next excludes this limit, and isRepeated includes it.
const maxShift = 3 * time.Hour

// maxYears limits the search. February 29 falls on each day of the week at least once in 40 years.
const maxYears = 41

// Next returns the first time after from at which the schedule is due, in the time zone of from. It returns zero if
// there is none because the clocks skip all its times. s must come from Parse.
//
// A job at fixed times of day runs once for a time that the clocks repeat, the first time. For times that they skip, it
// runs once, right after the gap. A job whose minute or hour is a wildcard follows the clocks.
func (s Schedule) Next(from time.Time) time.Time {
	limit := from.AddDate(maxYears, 0, 0)
	// Each round looks for a time later than after, and assumes that the zone keeps the offset that it has at
	// periodStart. If the offset changes before that time, the next round starts at the change.
	after, periodStart := from, from
	for periodStart.Before(limit) {
		oldOffset := offset(periodStart)
		// A reading is what the wall clock shows, written as a time in UTC. due is the moment at which it shows that.
		reading := s.nextOnClock(after.UTC().Add(oldOffset))
		due := reading.Add(-oldOffset).In(from.Location())

		change := nextChange(periodStart, due)
		if change.IsZero() {
			if s.hasFixedTimes && isRepeated(due) {
				// The clocks were put back, and the job was due when they showed this time first.
				after, periodStart = due, due
				continue
			}
			return due
		}

		newOffset := offset(change)
		isSkipped := reading.Add(-newOffset).Before(change) // as 02:30 is when the clocks jump from 02:00 to 03:00
		if s.hasFixedTimes && isSkipped && newOffset-oldOffset < maxShift {
			return change
		}
		periodStart = change
		after = change.Add(-time.Nanosecond) // the job may be due at the very moment of the change
	}
	return time.Time{}
}

// nextOnClock returns the first reading of a clock after t that matches. Readings are written as times in UTC. The loop
// ends because Parse refuses a schedule that is never due.
func (s Schedule) nextOnClock(t time.Time) time.Time {
	t = t.Truncate(time.Minute).Add(time.Minute)
	for {
		switch {
		case !s.months.has(int(t.Month())):
			t = time.Date(t.Year(), t.Month()+1, 1, 0, 0, 0, 0, time.UTC)
		case !s.hasDay(t):
			t = time.Date(t.Year(), t.Month(), t.Day()+1, 0, 0, 0, 0, time.UTC)
		case !s.hours.has(t.Hour()):
			t = t.Truncate(time.Hour).Add(time.Hour)
		case !s.minutes.has(t.Minute()):
			t = t.Add(time.Minute)
		default:
			return t
		}
	}
}

func (s Schedule) hasDay(t time.Time) bool {
	day, weekday := s.days.has(t.Day()), s.weekdays.has(int(t.Weekday()))
	if s.eitherDaySuffices {
		return day || weekday
	}
	return day && weekday
}

func offset(t time.Time) time.Duration {
	_, seconds := t.Zone()
	return time.Duration(seconds) * time.Second
}

// nextChange returns the first time after from, up to until, at which the zone's offset changes, or zero.
func nextChange(from, until time.Time) time.Time {
	for t := from; ; {
		_, end := t.ZoneBounds()
		if !end.IsZero() && !end.After(t) { // on the last day of a leap year, Go may report an end that has passed
			end = t.Add(time.Hour)
		}
		if end.IsZero() || end.After(until) {
			return time.Time{}
		}
		if offset(end) != offset(from) {
			return end
		}
		t = end
	}
}

// isRepeated reports whether the clocks have shown t before, and were then put back.
func isRepeated(t time.Time) bool {
	start, _ := t.ZoneBounds()
	if start.IsZero() {
		return false
	}
	// back is how far the clocks were put back at the last change. It is negative if they were put forward.
	back := offset(start.Add(-time.Second)) - offset(t)
	return back <= maxShift && t.Sub(start) < back
}
