package backup

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/volume/operation"
	"orch/internal/span"
)

// This file decides whether a database is replayed from its history, and up to which time.

// replayChoice is what a history can do for a request. It has a replay, a reason for the dump, or a refusal.
type replayChoice struct {
	operation.Content
	isEstimate bool   // the history hasn't confirmed the promised time
	whyDump    string // why the database gets one of its own backups
	refusal    error
}

// hasUnknownEnd reports whether a replay goes to the end of a history that may reach further than it promises.
func (c replayChoice) hasUnknownEnd() bool { return c.isEstimate && c.Replay.Until == nil }

func useDump(format string, args ...any) replayChoice {
	return replayChoice{whyDump: fmt.Sprintf(format, args...)}
}

// chooseReplay decides for a database. It also returns a dump if that is newer than what the history has.
func (h *history) chooseReplay(r *api.RestoreVolumeRequest) (replayChoice, *api.Backup) {
	if h.v.Cluster().GetVersion() < state.ReplaysHistories {
		return useDump("an engine is too old to replay %s; `orch upgrade` upgrades it", h.id), nil
	}
	if !h.canCapture() && h.newestGood() == nil {
		return useDump("%s has no good backup, and can't be backed up now", h.id), nil
	}
	dump := h.newestDump(r)
	var c replayChoice
	switch {
	case r.At == nil:
		c = h.toEnd(r)
	case h.hasResponded && h.canCapture():
		c = h.toTimeInSpans(r, dump)
	default:
		c = h.toTimeInBackups(r)
	}
	if c.Replay == nil {
		return c, nil
	}
	promised := c.Replay.Promised.AsTime()
	if !takenAt(dump).After(promised) {
		return c, nil
	}
	// An estimate is low on purpose, so the history may well have passed the dump. Only a replay can tell. It has to
	// reach the dump, or it could succeed with fewer commits than that has.
	if c.hasUnknownEnd() && !takenAt(dump).After(h.latestPossibleEnd()) {
		c.Replay.Promised = dump.TakenAt
		return c, nil
	}
	return useDump("%s is only known to reach %s, and the backup is newer", h.id, formatTime(promised)), dump
}

// newestDump returns the database's newest good backup that a request allows, without any discarded data, or nil.
func (h *history) newestDump(r *api.RestoreVolumeRequest) *api.Backup {
	row := h.db.row
	return first(h.db.unexpired, func(b *api.Backup) bool {
		if !isGood(b) || !fitsRequestedTime(b, r) {
			return false
		}
		if row == nil || !meansPresentData(h.v, row, r) {
			return true
		}
		return !isUndoneByRestore(h.v, b, row) && !isDiscarded(h.v, b, row, h.db.unexpired)
	})
}

// toEnd replays all that the history has of the database's present data.
func (h *history) toEnd(r *api.RestoreVolumeRequest) replayChoice {
	if !h.hasResponded {
		return h.toEstimatedEnd(r)
	}
	s := h.spanOfPresentData()
	if s == nil {
		return h.toOrigin()
	}
	// The node is only cut off from the leader. What its clients commit after the capture would be lost unnoticed.
	if r.Recover && h.isGrowing(s) {
		return replayChoice{refusal: refuse(state.InUse, "cannot recover volume %q: its service still writes to %s, "+
			"so node %q is only cut off, or orch has stopped there; bring the node back, or turn its host off and "+
			"run the command again", h.db.id, h.id, h.db.row.NodeName)}
	}
	// A capture would add nothing, and would wait for the history's own recovery, whose task may need the database.
	if earlier := h.replayThatFoundEnd(); earlier != nil && !s.To.AsTime().After(earlier.Reached.AsTime()) {
		return h.toEstimatedEnd(r)
	}
	mayBackupLackEnd := h.readableUntil().Before(lastPossibleCommit(s))
	if !h.canCapture() && mayBackupLackEnd {
		return h.toEstimatedEnd(r)
	}
	if r.Recover && h.mayHavePassed(s, h.newestDump(r)) {
		return h.toEstimatedEnd(r)
	}
	return replayChoice{Content: h.fromNewest(&api.Replay{History: h.id, Span: s.Id, Promised: s.To})}
}

// mayHavePassed reports whether a dump is so little after the end of the newest span that the span may still have later
// commits, as it reaches a little further than it says. dump may be nil.
func (h *history) mayHavePassed(s *api.HistorySpan, dump *api.Backup) bool {
	isNewest := s == h.spans[len(h.spans)-1]
	lead := takenAt(dump).Sub(s.To.AsTime())
	return isNewest && 0 < lead && lead < historyLag
}

// toEstimatedEnd replays the newest span without knowing it. The promise lies after the end of any discarded data, so
// a replay of that would fail.
func (h *history) toEstimatedEnd(r *api.RestoreVolumeRequest) replayChoice {
	if h.db.row.GetLeftAt() != nil {
		return useDump("%s has recorded another volume since", h.id)
	}
	// A release may have just given the database this volume. Without a row or a dump, no time is known to start from.
	if h.db.row == nil && h.db.newest() == nil {
		return useDump("%s isn't known to have recorded it", h.id)
	}
	end := h.estimatedEnd()
	earlier := h.replayThatFoundEnd()
	if earlier != nil {
		end = earlier.Reached.AsTime()
	}
	margin := spanStartTime
	if rivalOfUndelete(h.v, h.db.row) != nil {
		margin = taskStopTime
	}
	afterDiscarded := replacedAt(h.v, h.db.row).Add(margin)
	if end.Before(afterDiscarded) {
		// The estimate for a stopped stack is its last dump, although it may have run for hours after an undelete. A
		// recovery can find out, because it gets a second plan if the replay falls short.
		isWorthTrying := r.Recover && earlier == nil && h.latestReadableWrite().After(afterDiscarded)
		if !isWorthTrying {
			return h.toOrigin()
		}
		end = afterDiscarded
	}
	replay := &api.Replay{History: h.id, Promised: timestamppb.New(end)}
	if earlier != nil {
		replay.Span = earlier.Span
		return replayChoice{Content: operation.Content{Backup: h.newestGood(), Replay: replay}}
	}
	return replayChoice{Content: h.fromNewest(replay), isEstimate: true}
}

// toOrigin repeats the replay that made the database's data, as the history has recorded nothing of it since.
func (h *history) toOrigin() replayChoice {
	origin := h.db.row.GetOrigin()
	id := origin.GetReplay().GetSpan()
	isListed := slices.ContainsFunc(h.spans, func(s *api.HistorySpan) bool { return s.Id == id })
	isGone := h.hasResponded && !isListed
	if id == "" || isGone {
		return useDump("%s isn't known to have recorded its present data", h.id)
	}
	replay := &api.Replay{History: h.id, Span: id, Promised: origin.TakenAt}
	if origin.Replay.Until != nil {
		replay.Until = origin.TakenAt // if the span ended before the requested time, it may have grown since
	}
	return replayChoice{Content: h.fromNewest(replay)}
}

// toTimeInSpans replays to a request's time, by what the history has reported. dump is the newest one before that time.
func (h *history) toTimeInSpans(r *api.RestoreVolumeRequest, dump *api.Backup) replayChoice {
	at := r.At.AsTime()
	var previous *api.HistorySpan
	for _, s := range h.spans {
		if at.Before(s.From.AsTime()) {
			return h.toTimeBetween(at, previous, s, dump)
		}
		isAboutToArrive := s == h.spans[len(h.spans)-1] && h.isGrowing(s) && !at.After(h.now)
		if at.Before(s.To.AsTime()) || isAboutToArrive {
			return replayChoice{Content: h.fromNewest(h.replayUntil(s.Id, at))}
		}
		previous = s
	}
	if previous == nil {
		return h.toForgottenTime(at)
	}
	return h.toTimeAfter(r, previous)
}

// toTimeAfter handles a time after the end of the newest span.
func (h *history) toTimeAfter(r *api.RestoreVolumeRequest, newest *api.HistorySpan) replayChoice {
	at := r.At.AsTime()
	if !meansPresentData(h.v, h.db.row, r) {
		return h.toTimeOrEnd(newest, at) // the span has data that was replaced after that time
	}
	if newest != h.spanOfPresentData() {
		return h.toEnd(r) // all that the history has of the present data is from before that data came into use
	}
	if h.db.needsRecovery(h.v) && at.After(lastPossibleCommit(newest)) {
		return h.toEnd(r) // nothing more can arrive from a lost database
	}
	// The span is behind its database. The stack's other volumes are matched to the end that it has now, so the replay
	// stops there even if the span catches up before the capture.
	if at.Before(h.now) {
		return h.toTimeOrEnd(newest, span.Earlier(at, lastPossibleCommit(newest)))
	}
	return h.toTimeOrEnd(newest, at) // a time in the near future may pass before the capture
}

// lastPossibleCommit returns how far a span may reach beyond the end that it names. The archive of postgres() only
// notes its progress every few seconds, and its last note stays behind when the database stops.
func lastPossibleCommit(s *api.HistorySpan) time.Time { return s.To.AsTime().Add(historyLag) }

// toTimeOrEnd replays all that a span has up to a time after the end that it names. Only that end is promised.
func (h *history) toTimeOrEnd(s *api.HistorySpan, at time.Time) replayChoice {
	replay := h.replayUntil(s.Id, at)
	replay.Promised = s.To
	return replayChoice{Content: h.fromNewest(replay)}
}

// toTimeBetween handles a time before a span. previous is nil if that is the oldest one.
func (h *history) toTimeBetween(at time.Time, previous, next *api.HistorySpan, dump *api.Backup) replayChoice {
	if previous == nil {
		return h.toForgottenTime(at)
	}
	lastOfPrevious := h.lastTimeOf(previous, next)
	if !at.After(lastOfPrevious) {
		return h.toTimeOrEnd(previous, at)
	}
	gap := fmt.Sprintf("%s isn't known to have the times between %s and %s", h.id, formatTime(previous.To.AsTime()),
		formatTime(next.From.AsTime()))
	if takenAt(dump).After(previous.To.AsTime()) {
		return useDump("%s", gap)
	}
	// A restore may have caused the gap, so the two sides can have quite different data.
	return replayChoice{refusal: refuse(state.NotFound, "cannot take volume %q to %s: %s; choose a side with "+
		"`--at %s` or `--at %s`%s", h.db.id, formatTime(at), gap, formatTime(lastOfPrevious),
		formatTime(next.From.AsTime().Add(time.Second)), h.adviseDumpBetween(at, next.From.AsTime()))}
}

// adviseDumpBetween returns the end of a refusal: the time that selects the database's first backup in a period, if it
// has one. Lists show a backup's time without its fraction of a second, which is just too early for that backup.
func (h *history) adviseDumpBetween(from, to time.Time) string {
	dump := oldestSince(h.db.unexpired, from)
	if dump == nil {
		return ""
	}
	at := takenAt(dump).Truncate(time.Second).Add(time.Second)
	if !at.Before(to) {
		return ""
	}
	return fmt.Sprintf(", or its backup from within the gap with `--at %s`", formatTime(at))
}

// lastTimeOf returns up to when a time in the gap between two spans stands for the data of the earlier one.
func (h *history) lastTimeOf(previous, next *api.HistorySpan) time.Time {
	last := lastPossibleCommit(previous)
	// A recovery or a restore has ended the gap. Until then, the database had the earlier data, or was down.
	replaced := replacedAt(h.v, h.db.row)
	if !replaced.After(next.From.AsTime()) {
		return span.Later(last, replaced)
	}
	// The data has been replaced again since, so only the trash knows when the gap has ended.
	for _, earlier := range recordedReplacements(h.v, h.db.row) {
		if !earlier.After(next.From.AsTime()) {
			last = span.Later(last, earlier)
		}
	}
	return last
}

// toForgottenTime replays to a time that the history no longer has, from one of its backups.
func (h *history) toForgottenTime(at time.Time) replayChoice {
	b := h.backupCovering(at)
	if b == nil || !h.existedAt(at) {
		return useDump("neither %s nor its backups have the time %s", h.id, formatTime(at))
	}
	return replayChoice{Content: operation.Content{Backup: b, Replay: h.replayUntil("", at)}, isEstimate: true}
}

// toTimeInBackups replays to a request's time without knowing the spans.
func (h *history) toTimeInBackups(r *api.RestoreVolumeRequest) replayChoice {
	at := r.At.AsTime()
	latestEnd := h.latestReadableWrite()
	if at.After(latestEnd) && meansPresentData(h.v, h.db.row, r) {
		return h.toEstimatedEnd(r)
	}
	// The operator wants data that a restore has since replaced, so repeating that restore would go too far back.
	if at.After(latestEnd) {
		replay := &api.Replay{History: h.id, Promised: timestamppb.New(h.estimatedEnd())}
		return replayChoice{Content: h.fromNewest(replay), isEstimate: true}
	}
	isRecent := h.backupCovering(at) == nil && h.readableUntil().Sub(at) < maxLookBack
	if isRecent && h.existedAt(at) {
		return replayChoice{Content: h.fromNewest(h.replayUntil("", at)), isEstimate: true}
	}
	return h.toForgottenTime(at)
}

func (h *history) replayUntil(spanID string, at time.Time) *api.Replay {
	until := timestamppb.New(at.Truncate(time.Microsecond)) // as precise as the history's commands are
	return &api.Replay{History: h.id, Span: spanID, Until: until, Promised: until}
}

// formatTime returns a time as --at takes it, without fractions of a second.
func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }
