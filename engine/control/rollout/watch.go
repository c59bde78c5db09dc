package rollout

import (
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/span"
)

// A watch counts the requests to both versions again and again, and ends as soon as the new one clearly fails more of
// them. Each count covers the whole watch, or its last maxCountWindow, and replaces the previous count in the op.
//
// For example, a canary with 10% of the requests should have about 10% of the failures. The further its share is above
// that, the higher the evidence. A watch fails as soon as the evidence is conclusive, and passes at its deadline unless
// the evidence is suspicious. In that case it goes on, and passes at the end of the overtime at the latest.
//
// During a standby, the new version has all requests while the old tasks still run.

const (
	// maxCountWindow is how far back nodes can count. They do so in slices, and may miss the first halfSlice of a
	// window.
	maxCountWindow = 5 * time.Minute
	halfSlice      = 2500 * time.Millisecond
	// overtime is how much longer a watch may take while its evidence is suspicious, or its requests can't be counted.
	overtime = 30 * time.Second
	// fewRequests is the number of requests below which a watch says that it has seen little.
	fewRequests = 100
)

// watch takes the next count of a watch once that is due, and judges it. Only the pause between counts needs a timer: a
// stored op and the prober's result each cause another call.
func (s *step) watch(op *api.Op) (wake time.Time) {
	last := &api.Sample{At: op.BegunAt}
	if len(op.Samples) > 0 {
		last = op.Samples[0] // the only one
	}
	if due := nextCountAt(op.BegunAt.AsTime(), last.At.AsTime()); s.now.Before(due) {
		return due
	}
	sample := s.count(op, last)
	if sample == nil {
		return time.Time{}
	}
	op.Samples = []*api.Sample{sample}
	if sample.Ok {
		s.judgeCount(op, sample)
	} else {
		s.retryCount(op, sample.Reason)
	}
	return time.Time{}
}

// judgeCount ends a watch if its newest count decides it, and otherwise stores that count.
func (s *step) judgeCount(op *api.Op, sample *api.Sample) {
	switch {
	case doubt(op, sample) >= conclusive:
		sample.Ok, sample.Reason = false, comparison(sample)
		s.failOpenOp(op, sample.Reason)
	case s.isGoodEnough(op, sample):
		s.passOpenOp(op, sample.Reason)
	default:
		s.out.Update = op
	}
}

// retryCount keeps a watch open whose requests couldn't be counted, until its overtime is over.
func (s *step) retryCount(op *api.Op, why string) {
	if s.isOvertimeOver(op) {
		s.failOpenOp(op, why)
	} else {
		s.out.Update = op
	}
}

// nextCountAt returns when a watch counts again. Each count is an entry in the log, so the interval grows with the age
// of the watch, from 1 to 10 seconds.
func nextCountAt(begun, lastCount time.Time) time.Time {
	interval := lastCount.Sub(begun) / 60
	return lastCount.Add(min(max(interval, time.Second), 10*time.Second))
}

// isGoodEnough reports whether a watch without conclusive evidence may pass now. The earlier it ends, the less doubt
// it tolerates.
func (s *step) isGoodEnough(op *api.Op, sample *api.Sample) bool {
	if s.isOvertimeOver(op) {
		return true
	}
	if !s.now.Before(op.Deadline.AsTime()) {
		return doubt(op, sample) < suspicious
	}
	hasEnoughRequests := op.Count > 0 && sample.Requests >= uint64(op.Count) // Count is the strategy's `enough`
	return hasEnoughRequests && doubt(op, sample) <= neutral
}

func (s *step) isOvertimeOver(op *api.Op) bool {
	return !s.now.Before(op.Deadline.AsTime().Add(overtime))
}

// watchText returns what a rollout waits for during a watch.
func (s *step) watchText(op *api.Op) string {
	switch t := state.TrafficOf(s.rollout); {
	case state.IsStandingBy(s.rollout):
		return "watching the new version with all requests, while the old tasks stand by for " +
			span.Format(op.Duration.AsDuration())
	case t.Steered:
		return fmt.Sprintf("watching the new version with %d%% of the requests", t.New)
	}
	return "watching the requests to the new version"
}

// LastWatch returns what the last watch of a successful rollout has seen, or "" for any other rollout. r may be nil.
func LastWatch(r *api.Rollout) string {
	for _, op := range slices.Backward(r.GetJournal()) {
		if op.Kind == api.OpWatch && len(op.Samples) > 0 && r.Outcome == api.OutcomeSucceeded {
			return op.Samples[0].Reason
		}
	}
	return ""
}
