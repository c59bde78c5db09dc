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

// steadyFor is how long the wall clock must run without a jump before logs expire by it. Otherwise, a host that boots
// with a date in the future would delete all logs before NTP corrects it.
const steadyFor = time.Hour

// clock is a reading of the wall clock and the monotonic clock. The archive keeps one from its start, or from the
// last jump.
type clock struct{ wall, monotonic time.Time }

// observe takes the present readings, and reports whether the wall clock can be believed.
func (c *clock) observe(wall, monotonic time.Time) bool {
	drift := wall.Sub(c.wall) - monotonic.Sub(c.monotonic)
	if c.wall.IsZero() || drift.Abs() > time.Minute {
		// Round strips the monotonic reading, which Sub would use instead of the wall clock.
		*c = clock{wall.Round(0), monotonic}
	}
	return monotonic.Sub(c.monotonic) >= steadyFor
}

// tidy deletes the logs that have expired, and the oldest ones until the others have room.
func (a *Archive) tidy() {
	a.load()
	a.mu.Lock()
	defer a.mu.Unlock()
	room := a.room()
	now := clock{wall: a.cfg.Now(), monotonic: time.Now()}
	isWallSteady := a.clock.observe(now.wall, now.monotonic)
	count := len(a.logs)
	remaining := a.logs[:0]
	for _, l := range a.logs {
		isOverLimit := a.used > room || count > keptLogs
		isDue := isOverLimit || l.hasExpired(now, isWallSteady)
		if a.isHeld(l) || !isDue {
			remaining = append(remaining, l)
			continue
		}
		a.evict(l)
		count--
	}
	clear(a.logs[len(remaining):]) // so that the evicted logs can be garbage collected
	a.logs = remaining
}

// room returns how many bytes the present logs may keep; a.mu is held. Held logs are allowed on top of the archive's
// size, so that they evict no others. If the disk has less free space than its reserve, the archive shrinks by the
// difference.
func (a *Archive) room() uint64 {
	room := min(a.size.Load(), a.used)
	for _, l := range a.logs {
		if a.isHeld(l) { // it didn't count while its runtime had it
			room += l.size
		}
	}
	disk, err := a.cfg.Disk()
	if err != nil || disk.Free >= reserve(disk) { // Save reports the error
		return room
	}
	shortfall := reserve(disk) - disk.Free
	if shortfall >= a.used {
		return 0
	}
	return min(room, a.used-shortfall)
}

// hasExpired reports whether a log is older than keptDays.
func (l *Log) hasExpired(now clock, isWallSteady bool) bool {
	const maxAge = keptDays * 24 * time.Hour
	if now.monotonic.Sub(l.added) > maxAge { // this also expires a log that was saved with a date in the future
		return true
	}
	return isWallSteady && now.wall.Sub(time.Unix(0, l.Saved)) > maxAge
}

// evict deletes a log's file and its entry in a.byTask. The caller holds a.mu, and removes the log from a.logs.
func (a *Archive) evict(l *Log) {
	a.remove(a.path(l.Key))
	a.used -= l.size
	k := l.main()
	a.byTask[k] = slices.DeleteFunc(a.byTask[k], func(other *Log) bool { return other == l })
	if len(a.byTask[k]) == 0 {
		delete(a.byTask, k)
	}
}
