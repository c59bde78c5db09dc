package history

import (
	"errors"
	"os"
	"time"

	"orch/agent/retention"
	"orch/engine/api"
	"orch/internal/span"
)

// heldFor is how much of the history stays on a disk that is below its reserve. A forecast needs it, and is needed most
// just then.
const heldFor = 3 * span.Day

// tidy deletes the days that have expired, and the oldest ones while the disk is below its reserve; s.writing is held.
func (s *Store) tidy(wall time.Time) error {
	monotonic := s.cfg.Monotonic()
	isWallSteady := s.clock.Observe(wall, monotonic)
	days, failed := s.days()
	for _, d := range days {
		if s.touched[d].IsZero() {
			s.touched[d] = monotonic
		}
		untouchedFor := monotonic.Sub(s.touched[d])
		age := wall.Sub((d + 1).start())
		hasExpired := isWallSteady && age > api.HistoryKept
		// This also expires a day that was written with a date in the future.
		isForgotten := untouchedFor > api.HistoryKept
		lacksRoom := age > heldFor && s.isBelowReserve()
		if hasExpired || isForgotten || lacksRoom {
			failed = errors.Join(failed, s.remove(d))
		}
	}
	return failed
}

func (s *Store) isBelowReserve() bool {
	disk, err := s.cfg.Disk()
	return err == nil && disk.Free < retention.Reserve(disk) // a disk that can't be measured fails the write, too
}

// remove deletes a day. Its host's file goes first, so that whatever a crash leaves of the day is a gap.
func (s *Store) remove(d day) error {
	delete(s.touched, d)
	if err := os.RemoveAll(s.folderOf(d) + "/" + hostFile); err != nil {
		return err
	}
	return os.RemoveAll(s.folderOf(d))
}
