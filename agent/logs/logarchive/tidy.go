package logarchive

import (
	"slices"
	"time"

	"orch/internal/diskspace"
)

const (
	keptDays = 7
	keptLogs = 50000 // their headers are in memory
	// maxReserve is the most space that the archive leaves free. On a small disk, it leaves a tenth.
	maxReserve = 10 << 30
)

func reserve(d diskspace.Space) uint64 { return min(d.Size/10, maxReserve) }

// steadyFor is how long the wall clock must run without a jump before logs expire by it.
const steadyFor = time.Hour

// clock is the wall clock and the monotonic clock at the start, or at the last jump.
type clock struct{ wall, monotonic time.Time }

// observe takes the present readings, and reports whether the wall clock can be believed.
func (c *clock) observe(wall, monotonic time.Time) bool {
	if c.wall.IsZero() || (wall.Sub(c.wall)-monotonic.Sub(c.monotonic)).Abs() > time.Minute {
		*c = clock{wall.Round(0), monotonic}
	}
	return monotonic.Sub(c.monotonic) >= steadyFor
}

// tidy deletes the logs that have expired, and the oldest ones until the others have room.
func (a *Archive) tidy() {
	a.load()
	a.mu.Lock()
	defer a.mu.Unlock()
	room := min(a.size.Load(), a.used)
	for _, l := range a.logs {
		if a.isHeld(l) { // it didn't count while its runtime had it
			room += l.size
		}
	}
	if d, err := a.cfg.Disk(); err == nil && d.Free < reserve(d) { // Save reports an error
		room = min(room, a.used-min(a.used, reserve(d)-d.Free))
	}
	const life = keptDays * 24 * time.Hour
	wall, now, count := a.cfg.Now(), time.Now(), len(a.logs)
	isSteady := a.clock.observe(wall, now)
	a.logs = slices.DeleteFunc(a.logs, func(l *Log) bool {
		hasExpired := now.Sub(l.added) > life || isSteady && wall.Sub(time.Unix(0, l.Saved)) > life
		if a.isHeld(l) || !hasExpired && a.used <= room && count <= keptLogs {
			return false
		}
		a.remove(a.path(l.Key))
		a.used, count = a.used-l.size, count-1
		k := l.main()
		if a.byTask[k] = slices.DeleteFunc(a.byTask[k], func(o *Log) bool { return o == l }); len(a.byTask[k]) == 0 {
			delete(a.byTask, k)
		}
		return true
	})
}
