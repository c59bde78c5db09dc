package logarchive

import (
	"slices"
	"time"

	"orch/agent/retention"
)

const (
	keptDays = 7
	keptLogs = 50000 // their headers are in memory
)

// reading is a reading of the wall clock and the monotonic clock.
type reading struct{ wall, monotonic time.Time }

// tidy deletes the logs that have expired, and the oldest ones until the others have room.
func (a *Archive) tidy() {
	a.load()
	a.mu.Lock()
	defer a.mu.Unlock()
	room := a.room()
	now := reading{wall: a.cfg.Now(), monotonic: time.Now()}
	isWallSteady := a.clock.Observe(now.wall, now.monotonic)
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
	if err != nil || disk.Free >= retention.Reserve(disk) { // Save reports the error
		return room
	}
	shortfall := retention.Reserve(disk) - disk.Free
	if shortfall >= a.used {
		return 0
	}
	return min(room, a.used-shortfall)
}

// hasExpired reports whether a log is older than keptDays.
func (l *Log) hasExpired(now reading, isWallSteady bool) bool {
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
