package rollout

import (
	"time"

	"orch/engine/api"
	"orch/internal/span"
)

// A watch counts the requests to both versions again and again (watch_count.go), and package traffic judges each count.
// This file decides what follows. A watch fails as soon as the new version is found worse or broken, and otherwise
// passes at its deadline. If the count leaves doubts, it goes on until the end of its overtime.
//
// During a standby, the new version has all requests while the old tasks still run. A version that looks worse then is
// rechecked before it is rolled back (watch_recheck.go).

const (
	// maxCountWindow is how far back nodes can count, however busy a service is.
	maxCountWindow = 5 * time.Minute
	// overtime is how much longer a watch may take while its count leaves doubts.
	overtime = 30 * time.Second
	// fewRequests is the number of requests below which a watch says that it has seen little.
	fewRequests = 100
	// minOldFailures is how many requests the old version must have failed before a watch hurries to replace it.
	minOldFailures = 5
)

// watch takes the next count of a watch once that is due, and judges it. Only the pause between counts needs a timer: a
// stored op and the prober's result each cause another call.
func (s *step) watch(op *api.Op) (wake time.Time) {
	last := lastSample(op)
	if due := nextCountAt(op, last); s.now.Before(due) {
		return due
	}
	sample := s.recount(op)
	if sample == nil {
		return time.Time{}
	}
	switch {
	case !sample.Ok:
		s.retryCount(op, last, sample)
	case op.Watch.RecheckSince != nil:
		s.judgeRecheck(op, sample)
	default:
		s.judgeCount(op, sample)
	}
	return time.Time{}
}

// lastSample returns the only sample that an op keeps, or an empty one from its beginning.
func lastSample(op *api.Op) *api.Sample {
	if len(op.Samples) == 0 {
		return &api.Sample{At: op.BegunAt}
	}
	return op.Samples[0]
}

// recount gives an op a new count, and returns that. It returns nil if the requests are still being counted.
func (s *step) recount(op *api.Op) *api.Sample {
	op.Watch = s.progressOf(op)
	sample := s.count(op, lastSample(op))
	if sample != nil {
		op.Samples = []*api.Sample{sample}
		s.markSilent(op.Watch, sample.SilentNodes...)
	}
	return sample
}

// judgeCount ends a watch if its newest count decides it, and otherwise stores that count.
func (s *step) judgeCount(op *api.Op, sample *api.Sample) {
	switch {
	case sample.Finding == api.FindingWorse && s.canRecheck():
		s.beginRecheck(op, sample)
	case sample.Finding == api.FindingWorse || sample.Finding == api.FindingBroken:
		s.failWatch(op, sample.Reason)
	case s.isGoodEnough(op, sample):
		s.passOpenOp(op, sample.Reason)
	default:
		s.out.Update = op
	}
}

func (s *step) failWatch(op *api.Op, why string) {
	op.Samples[0].Ok, op.Samples[0].Reason = false, why
	s.failOpenOp(op, why)
}

// retryCount keeps a watch open whose requests couldn't be counted, until its overtime is over. A single failed
// count is always retried.
func (s *step) retryCount(op *api.Op, last, sample *api.Sample) {
	if s.isOvertimeOver(op) && !last.Ok {
		s.failOpenOp(op, sample.Reason)
	} else {
		s.out.Update = op
	}
}

// nextCountAt returns when a watch counts again. Each count is an entry in the log, so the interval grows with the age
// of the watch, from 1 to 10 seconds, unless the new version is under suspicion.
func nextCountAt(op *api.Op, last *api.Sample) time.Time {
	at := last.At.AsTime()
	if last.Finding == api.FindingSuspicious || op.Watch.GetRecheckSince() != nil {
		return at.Add(time.Second)
	}
	interval := at.Sub(op.BegunAt.AsTime()) / 60
	return at.Add(min(max(interval, time.Second), 10*time.Second))
}

// isGoodEnough reports whether a watch that hasn't found the new version bad may pass now. The earlier it ends, the
// less doubt it tolerates.
func (s *step) isGoodEnough(op *api.Op, sample *api.Sample) bool {
	if s.isOvertimeOver(op) {
		return true
	}
	mayEndEarly := op.Count > 0 // Count is the strategy's `enough`
	// The old version may be what the release fixes, or have a password that its database no longer accepts. Waiting
	// for more requests would then only prolong the outage.
	if mayEndEarly && s.now.After(op.Watch.ExcusedUntil.AsTime()) && isOnlyOldVersionFailing(sample) {
		return true
	}
	if s.now.Sub(op.Watch.ExcusedUntil.AsTime()) < probationTime {
		return false // no request can show whether it works while its dependency is down
	}
	if len(sample.SilentNodes) > 0 && sample.Requests+sample.OldRequests < fewRequests {
		return false // a silent node may have had all the traffic
	}
	if !s.now.Before(endOfWatch(op)) {
		return sample.Finding != api.FindingSuspicious
	}
	hasEnoughRequests := mayEndEarly && sample.Requests >= uint64(op.Count)
	return hasEnoughRequests && sample.Finding == ""
}

// isOnlyOldVersionFailing reports whether the old version has failed most of its requests, while the new one has served
// most of its own and failed none. A request that is still waiting says nothing, as it may never get a response.
func isOnlyOldVersionFailing(sample *api.Sample) bool {
	isOldFailing := sample.OldFailures >= minOldFailures && 2*sample.OldFailures > sample.OldRequests
	isNewServing := 2*sample.Served > sample.Requests && sample.Failures == 0 && sample.Finding == ""
	return isOldFailing && isNewServing
}

func (s *step) isOvertimeOver(op *api.Op) bool {
	return !s.now.Before(endOfWatch(op).Add(overtime))
}

// endOfWatch returns a watch's deadline. After a recheck, the new version has to show again that it bears all requests.
func endOfWatch(op *api.Op) time.Time {
	return span.Later(op.Deadline.AsTime(), op.Watch.ClearedAt.AsTime().Add(probationTime))
}
