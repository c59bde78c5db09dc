package rollout

import (
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/span"
	"orch/internal/traffic"
)

// A wait for health with a probe also watches the requests, so no time passes unwatched while further tasks start. It
// fails as soon as the new version is found worse or broken. Once its tasks are healthy, it takes one more count, and
// only goes into overtime if that is suspicious.

// watchesRequests reports whether a wait for health has requests to count.
func (s *step) watchesRequests(op *api.Op) bool {
	hasPorts := len(api.ServedPorts(s.svc.Spec.Ports, s.svc.Spec.Routes)) > 0
	return state.IsWatch(op) && hasPorts && s.isObserved() && !SkipsWaits(s.rollout)
}

// watchBatch takes the next count of a wait once that is due. It fails the wait, or reports whether the wait has passed
// and otherwise when to count again. isWaiting says that some of its slots aren't healthy yet.
func (s *step) watchBatch(op *api.Op, isWaiting bool) (hasPassed bool, wake time.Time) {
	if s.servingTask(s.target()) == nil {
		return !isWaiting, time.Time{}
	}
	last := lastSample(op)
	healthyAt := s.batchHealthyAt(op)
	hasJustTurnedHealthy := len(op.Samples) == 0 || (last.At.AsTime().Before(healthyAt) && !s.now.Before(healthyAt))
	needsLastCount := !isWaiting && hasJustTurnedHealthy
	if due := nextCountAt(op, last); s.now.Before(due) && !needsLastCount {
		return false, due
	}
	sample := s.recount(op)
	if sample == nil {
		return false, time.Time{}
	}
	if !sample.Ok {
		s.retryCountInWait(op, sample)
		return false, time.Time{}
	}
	op.Watch.UncountedSince = nil
	staysInOvertime := sample.Finding == api.FindingSuspicious && s.now.Before(healthyAt.Add(overtime))
	switch {
	case sample.Finding == api.FindingWorse || sample.Finding == api.FindingBroken:
		s.failWatch(op, sample.Reason)
	case isWaiting || staysInOvertime:
		s.out.Update = op
	default:
		return true, time.Time{}
	}
	return false, time.Time{}
}

// retryCountInWait fails a wait whose requests couldn't be counted for as long as an overtime. That begins with the
// first failure, because nodes need a moment to connect to a new leader, however long there was none.
func (s *step) retryCountInWait(op *api.Op, sample *api.Sample) {
	if op.Watch.UncountedSince == nil {
		op.Watch.UncountedSince = timestamppb.New(s.now)
	}
	if s.now.Sub(op.Watch.UncountedSince.AsTime()) >= overtime {
		s.failOpenOp(op, sample.Reason)
	} else {
		s.out.Update = op
	}
}

// batchHealthyAt returns when the last task of a wait has served for its duration, but no time before the wait's start.
func (s *step) batchHealthyAt(op *api.Op) time.Time {
	at := op.BegunAt.AsTime()
	for _, id := range op.Slots {
		if t := s.wantedTask(id, s.target()); state.IsServingReachable(t) {
			at = span.Later(at, s.healthyAt(op, t))
		}
	}
	return at
}

// comparisonInWait is like comparison for a wait for health.
func (s *step) comparisonInWait(op *api.Op) (traffic.Method, time.Time) {
	since := span.Later(op.BegunAt.AsTime(), s.now.Add(-maxCountWindow))
	if s.servingTask(s.rollout.FromVersion) != nil {
		return traffic.SideBySide, since
	}
	// The old task has stopped first, so its last requests are all that there is to compare with.
	return traffic.WithBaseline, span.Later(since, op.Watch.ExcusedUntil.AsTime())
}
