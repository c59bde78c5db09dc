package rollout

import (
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
)

// A rollback and a full promotion replace tasks as soon as their successors are ready. Without a health check, that is
// at once, so both end with one short wait, the confirmation, which catches a version that exits right after its start.

// confirmationText is the Op.Text by which a confirmation differs from other waits for health.
const confirmationText = "confirm"

// The longest durations of that wait. A database may read its data for a while before it refuses it.
const (
	maxConfirmTime         = 10 * time.Second
	maxConfirmTimeWithData = time.Minute
)

// IsConfirmation reports whether op is a confirmation. Unlike in other waits, no replaced task keeps serving during it.
func IsConfirmation(op *api.Op) bool {
	return op.Kind == api.OpWaitHealthy && op.Text == confirmationText
}

// confirmTime returns the duration of the confirmation: the target's `monitor`, up to a limit.
func (s *step) confirmTime() *durationpb.Duration {
	longest := maxConfirmTime
	// After an abandoned rollback, the target has already run with this data, so the short time is enough.
	if s.isStateful() && !hasAbandonedRollback(s.rollout) {
		longest = maxConfirmTimeWithData
	}
	return durationpb.New(min(s.targetSpec().GetUpdate().GetMonitor().AsDuration(), longest))
}

// confirm returns the confirmation, or nil if the journal has it or there is nothing to wait for.
func (s *step) confirm(journal []*api.Op) *api.Op {
	if len(s.regularSlots()) == 0 || s.confirmTime().AsDuration() == 0 || slices.ContainsFunc(journal, IsConfirmation) {
		return nil
	}
	return &api.Op{
		Kind: api.OpWaitHealthy, Text: confirmationText, Slots: ids(s.regularSlots()),
		Duration: s.confirmTime(), Engine: true,
	}
}

// skips reports whether an op ends at once, because an operator has told its rollout to skip the waits.
func (s *step) skips(op *api.Op) bool {
	if !SkipsWaits(s.rollout) {
		return false
	}
	switch op.Kind {
	case api.OpPause, api.OpWaitSignal, api.OpAnalyze, api.OpWatch, api.OpVisit:
		return true
	case api.OpCheck:
		// A single check takes no time and may guard the next op, so it still runs, unless it judges the requests of a
		// time that was skipped.
		return op.Probe.GetType() == api.ProbeCompare || op.Probe.GetType() == api.ProbeTraffic
	default:
		return false
	}
}

// skipsDuration reports whether a wait for health ends as soon as its tasks are ready.
func (s *step) skipsDuration(op *api.Op) bool { return SkipsWaits(s.rollout) && !IsConfirmation(op) }
