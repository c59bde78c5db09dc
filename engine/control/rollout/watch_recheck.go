package rollout

import (
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
)

// During a standby, only the new version gets requests, so a burst or an outage of its database makes it look worse
// than the old one did. Waiting for the database's health check would cost a bad release half a minute of failures.
// Instead, a recheck gives the old tasks half of the requests again, and sees which of the versions fail now.

const (
	// recheckTime is how long a recheck waits for requests.
	recheckTime = 30 * time.Second
	// shiftTime is how long proxies may take to follow a new split of the traffic.
	shiftTime = time.Second
	// probationTime is how long a watch goes on at least after a recheck, or after the outage of a dependency.
	probationTime = 30 * time.Second
	// A version that can't bear the full load passes every recheck, and fails again within relapseTime. It gets
	// maxRechecks of them in a row.
	relapseTime = 5 * time.Minute
	maxRechecks = 2
)

// canRecheck reports whether the old version can be given requests again. A strategy that has never split them, such
// as blue_green, may be in use because the versions can't serve the same clients.
func (s *step) canRecheck() bool {
	isSplit := func(op *api.Op) bool { return op.Kind == api.OpTraffic && op.Count > 0 && op.Count < 100 }
	standsBy := func(t *api.Task) bool { return t.Version == s.rollout.FromVersion && state.IsServingReachable(t) }
	return state.IsStandingBy(s.rollout) && slices.ContainsFunc(s.rollout.Journal, isSplit) &&
		slices.ContainsFunc(s.view.TasksOf(s.svc.Id), standsBy)
}

// beginRecheck starts a recheck of a version that looks worse, or fails the watch if that keeps happening.
func (s *step) beginRecheck(op *api.Op, sample *api.Sample) {
	if s.now.Sub(op.Watch.ClearedAt.AsTime()) > relapseTime {
		op.Watch.Rechecks = 0
	}
	if op.Watch.Rechecks == maxRechecks {
		s.failWatch(op, sample.Reason+"; it works with half of the requests, but keeps failing with all of them")
		return
	}
	op.Watch.Rechecks++
	op.Watch.RecheckSince = timestamppb.New(s.now)
	op.Watch.RecheckReason = sample.Reason
	s.out.Update = op
}

// judgeRecheck ends a recheck if its newest count decides it, and otherwise stores that count.
func (s *step) judgeRecheck(op *api.Op, sample *api.Sample) {
	since := op.Watch.RecheckSince.AsTime()
	isOver := s.now.Sub(since) >= recheckTime
	switch {
	case sample.Finding == api.FindingBroken:
		s.failWatch(op, sample.Reason)
	case sample.Finding == api.FindingWorse:
		s.failWatch(op, recheckFailure(op, sample))
	case sample.Finding == "" && sample.Requests >= fewRequests:
		s.endRecheck(op)
	case !isOver:
		s.out.Update = op
	case sample.Finding == api.FindingBothFailing || op.Watch.ExcusedUntil.AsTime().After(since):
		s.excuse(op, sample)
	case sample.Finding == api.FindingSuspicious: // it has failed again, or no request has come that could clear it
		s.failWatch(op, recheckFailure(op, sample))
	default:
		s.endRecheck(op)
	}
}

// excuse ends a recheck during an outage that isn't the new version's fault.
func (s *step) excuse(op *api.Op, sample *api.Sample) {
	if s.now.Before(op.Deadline.AsTime()) {
		op.Watch.Rechecks = 0
		s.endRecheck(op)
		return
	}
	// The outage may last for hours, and a rollback wouldn't end it.
	op.Watch.RecheckSince = nil
	s.passOpenOp(op, sample.Reason)
}

// endRecheck gives the new version all requests again. The watch counts afresh.
func (s *step) endRecheck(op *api.Op) {
	op.Watch.RecheckSince = nil
	op.Watch.ClearedAt = timestamppb.New(s.now)
	s.out.Update = op
}
