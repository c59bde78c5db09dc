package scale

import "time"

// recentWishes finds the highest wish of the last down_after, below which a count never falls. For example, with a
// down_after of 5 minutes, the policy wishes for 8 tasks until 12:00, for 5 until 12:02, and then for 3. The count
// falls to 5 at 12:05, and to 3 at 12:07.
type recentWishes struct {
	peaks []peak // the wishes that are higher than all later ones, oldest first
}

type peak struct {
	count int32
	at    time.Time
}

// add records a wish, and returns the highest one within downAfter.
func (w *recentWishes) add(count int32, now time.Time, downAfter time.Duration) (highest int32) {
	for len(w.peaks) > 0 && w.peaks[len(w.peaks)-1].count <= count {
		w.peaks = w.peaks[:len(w.peaks)-1]
	}
	w.peaks = append(w.peaks, peak{count, now})
	for len(w.peaks) > 1 && now.Sub(w.peaks[0].at) > downAfter {
		w.peaks = w.peaks[1:]
	}
	return w.peaks[0].count
}

// prolong makes all wishes so far count for longer.
func (w *recentWishes) prolong(by time.Duration) {
	for i := range w.peaks {
		w.peaks[i].at = w.peaks[i].at.Add(by)
	}
}
