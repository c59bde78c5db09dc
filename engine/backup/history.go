package backup

import (
	"cmp"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/volume/operation"
	"orch/internal/span"
)

// What is known about a volume's history (spec.History), and which of its backups a replay starts from. The volume is
// called the database here, and its own backups are called dumps.

const (
	// historyLag is how far a history that works may be behind its database.
	historyLag = 10 * time.Second
	// coverMargin is how long after a time a backup of the history is sure to have it, even if clocks differ.
	coverMargin = time.Minute
	// maxLookBack is how far into the past a backup of a history is expected to reach. postgres() keeps three days.
	maxLookBack = 48 * time.Hour
	// lossDetectionTime is how long a node may have been dead when it is marked as down, including an election.
	lossDetectionTime = time.Minute
	// spanStartTime is how long a history usually needs to begin a span for a database that has got new data.
	spanStartTime = 30 * time.Second
	// taskStopTime is how long tasks may keep writing to data that an undelete has replaced.
	taskStopTime = 2 * time.Minute
)

// history is the history of one database, as a request finds it.
type history struct {
	*track       // of the history's own volume
	v            state.View
	now          time.Time
	db           *track
	service      string // name of the one that writes it
	hasResponded bool
	spans        []*api.HistorySpan // oldest first
}

// historyOf returns the history of a track from subjectsOf, or nil.
func historyOf(v state.View, db *track, found Findings, now time.Time) *history {
	declared := v.HistoryOf(db.id)
	if declared == nil || db.copy != "" { // only the first slot's copy is recorded
		return nil
	}
	id := api.VolumeID(api.StackOfSubject(db.id), declared.Volume)
	own := first(db.stack, func(t *track) bool { return t.id == id })
	if own == nil {
		return nil
	}
	h := &history{track: own, v: v, now: now, db: db, service: declared.Service}
	h.spans, h.hasResponded = found.Spans[id]
	return h
}

// withoutHistories returns the tracks that go back in time together. A history only ever grows.
func withoutHistories(v state.View, tracks []*track) []*track {
	return filter(tracks, func(t *track) bool { return v.HistoryIn(t.id) == nil })
}

// canCapture reports whether the history can be backed up now. That needs its node, but no task.
func (h *history) canCapture() bool {
	return h.hasData() && !operation.IsLost(h.v, h.row) && !h.obstacle(h.v).isLasting()
}

// readableUntil returns the time of the newest state of the history that a replay can read.
func (h *history) readableUntil() time.Time {
	if h.canCapture() {
		return h.now
	}
	return takenAt(h.newestGood())
}

// latestPossibleEnd returns the time after which a replay can read nothing. A live backup also has some of what the
// history recorded while it was being read.
func (h *history) latestPossibleEnd() time.Time {
	if h.canCapture() {
		return h.now
	}
	return readUntil(h.newestGood())
}

// latestReadableWrite returns the time after which a replay can find no write of the database.
func (h *history) latestReadableWrite() time.Time {
	return span.Earlier(h.latestPossibleEnd(), lastWriteAt(h.v, h.db.row, h.now))
}

// fromNewest returns the content for a replay of the history as it is now, or else of its newest backup.
func (h *history) fromNewest(replay *api.Replay) operation.Content {
	newest := h.newestGood()
	if !h.canCapture() {
		return operation.Content{Backup: newest, Replay: replay}
	}
	isOfPresentData := newest != nil && newest.Generation == h.row.Generation
	isOfListedSpan := h.hasResponded && replay.Span != ""
	hasKnownEnd := isOfListedSpan || replay.Until != nil
	isCovered := isOfPresentData && hasKnownEnd && takenAt(newest).After(replay.Promised.AsTime().Add(coverMargin))
	replay.Captures = !isCovered
	standIn := &api.Backup{
		Subject: h.id, Target: h.spec.Target, Spec: h.spec, Runtime: h.row.Runtime, NodeName: h.row.NodeName,
	}
	return operation.Content{Backup: cmp.Or(newest, standIn), Replay: replay}
}

// backupCovering returns the first backup that should have a time in one of its spans, or nil.
func (h *history) backupCovering(at time.Time) *api.Backup {
	b := oldestSince(h.unexpired, at.Add(coverMargin))
	if b == nil || takenAt(b).Sub(at) > maxLookBack {
		return nil
	}
	return b
}

// oldestSince returns the oldest good backup that was taken at or after a time, or nil. The list is newest first.
func oldestSince(backups []*api.Backup, since time.Time) *api.Backup {
	for _, b := range slices.Backward(backups) {
		if isGood(b) && !takenAt(b).Before(since) {
			return b
		}
	}
	return nil
}

// existedAt reports whether the history was being written at a time.
func (h *history) existedAt(at time.Time) bool {
	if h.row != nil && h.row.CreatedAt.AsTime().Add(spanStartTime).Before(at) {
		return true
	}
	return slices.ContainsFunc(h.unexpired, func(b *api.Backup) bool { return takenAt(b).Before(at) })
}

// spanOfPresentData returns the newest span that records the data which the database has now, or nil. After a restore
// or an undelete, the newest span has the discarded data until the history has begun another one.
func (h *history) spanOfPresentData() *api.HistorySpan {
	replaced := replacedAt(h.v, h.db.row)
	left := h.db.row.GetLeftAt()
	for _, s := range slices.Backward(h.spans) {
		if left != nil && !s.From.AsTime().Before(left.AsTime()) {
			continue // it has recorded the volume that the database went on with
		}
		beganSince := !s.From.AsTime().Before(replaced)
		hasOutlastedOldTasks := s.To.AsTime().After(replaced.Add(taskStopTime))
		if beganSince || hasOutlastedOldTasks {
			return s
		}
	}
	return h.spanFromBeforeTrash()
}

// spanFromBeforeTrash returns the last span that recorded an undeleted database before it went to the trash, or nil.
func (h *history) spanFromBeforeTrash() *api.HistorySpan {
	row := h.db.row
	rival := rivalOfUndelete(h.v, row)
	if rival == nil {
		return nil
	}
	// A dump of this very generation shows a time at which the data was in use.
	own := first(h.db.unexpired, func(b *api.Backup) bool {
		return b.Generation == row.Generation && takenAt(b).Before(rival.ChosenAt.AsTime())
	})
	if own == nil && row.Origin != nil {
		return nil
	}
	spans := filter(h.spans, func(s *api.HistorySpan) bool {
		return s.To.AsTime().After(takenAt(own)) && s.From.AsTime().Before(rival.ChosenAt.AsTime())
	})
	if len(row.TrashStays) == 0 {
		return firstOrNil(spans) // nothing shows whose data the later ones have
	}
	// A gap also begins a span, so the data may have several.
	for _, s := range slices.Backward(spans) {
		from := s.From.AsTime()
		// A span that begins at the very moment of the switch already has the other data.
		beganDuring := func(stay *api.TrashStay) bool {
			return isDuringStay(from, stay) || from.Equal(stay.From.AsTime())
		}
		if !slices.ContainsFunc(row.TrashStays, beganDuring) {
			return s
		}
	}
	return nil
}

// isGrowing reports whether the database is still writing to a span.
func (h *history) isGrowing(s *api.HistorySpan) bool {
	end := s.To.AsTime()
	if h.now.Sub(end) > historyLag {
		return false
	}
	return !h.db.needsRecovery(h.v) || end.After(lastWriteAt(h.v, h.db.row, h.now))
}

// estimatedEnd returns a time that the history should reach, without asking it. Its backups continue when nothing
// arrives, so they only count for as long as both services are known to have run.
func (h *history) estimatedEnd() time.Time {
	ranUntil := span.Later(takenAt(h.db.newest()), h.db.row.GetCreatedAt().AsTime())
	if h.wasRecordingUntilLoss() {
		ranUntil = span.Later(ranUntil, lastWriteAt(h.v, h.db.row, h.now).Add(-lossDetectionTime))
	}
	// A history that was recovered since then only has what its backup had.
	if origin := h.row.GetOrigin().GetTakenAt(); origin != nil && replacedAt(h.v, h.row).After(ranUntil) {
		ranUntil = span.Earlier(ranUntil, origin.AsTime())
	}
	return span.Earlier(ranUntil, h.readableUntil()).Add(-historyLag)
}

// wasRecordingUntilLoss reports whether the state has no sign that the database or its history had stopped earlier.
func (h *history) wasRecordingUntilLoss() bool {
	if h.row == nil || h.db.row == nil || h.db.row.Missing { // data goes missing at an unknown time
		return false
	}
	isScaledToZero := len(h.v.VolumeUsers(h.row)) == 0 || len(h.v.VolumeUsers(h.db.row)) == 0
	if isScaledToZero || h.v.Stack(h.row.Stack()).GetStopped() {
		return false
	}
	return operation.IsLost(h.v, h.row) || h.runningTask(h.v, h.service) != nil
}

// replayThatFoundEnd returns the replay of a failed recovery that has shown where the history ends, or nil.
func (h *history) replayThatFoundEnd() *api.Replay {
	op := h.db.row.GetOperation()
	hasFailed := op.GetKind() == api.OperationRecover && op.Outcome == api.OutcomeFailed && !op.Committed()
	if !hasFailed || op.Replay.GetReached() == nil || op.Replay.Until != nil {
		return nil
	}
	lastSignOfLife := span.Later(takenAt(h.db.newest()), h.v.Node(h.db.row.NodeId).GetStatusSince().AsTime())
	if lastSignOfLife.After(op.StartedAt.AsTime()) {
		return nil // the database has been back since then
	}
	// If the history's own node has returned, it has more than the backup that was replayed.
	wasRecovered := h.row.GetOperation().GetKind() == api.OperationRecover && h.row.Operation.Committed()
	hasReturned := !op.Replay.Captures && h.canCapture() && !wasRecovered
	if hasReturned || h.newestGood() == nil {
		return nil
	}
	return op.Replay
}
