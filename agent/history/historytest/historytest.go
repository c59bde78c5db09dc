// Package historytest writes the history of a node for tests, which can't wait 30 days for one.
package historytest

import (
	"log/slog"
	"time"

	"orch/agent/history"
	"orch/engine/api"
	"orch/internal/diskspace"
)

// sampleInterval is the longest that a history accepts, which makes it quick to fill.
const sampleInterval = time.Minute

// Fill adds the time between from and until to the history in a folder, which no agent may be using. sampleAt returns
// the sample of a time without its times, or nil for a gap.
func Fill(dir string, from, until time.Time, sampleAt func(time.Time) *history.Sample) {
	roomy := func() (diskspace.Space, error) { return diskspace.Space{}, nil }
	store := history.Open(history.Config{Dir: dir, Disk: roomy, Logger: slog.Default()})
	defer store.Close()
	for t := from.Truncate(api.HistoryInterval); t.Before(until); t = t.Add(sampleInterval) {
		s := sampleAt(t)
		if s == nil {
			continue
		}
		s.Time = t
		s.Seconds = sampleInterval.Seconds()
		s.TrafficSeconds = s.Seconds
		store.Add(*s)
	}
}
