package rollout

import (
	"fmt"
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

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

// Levels of evidence. A version that is no worse reaches n in at most one of n watches.
const (
	neutral    = 1
	suspicious = 10
	conclusive = 1000
)

// riskRatios are the alternatives of the test: how many times as often a worse version fails.
var riskRatios = []float64{3, 10, 100, 10_000}

// evidence returns how much likelier the failures are if the new version is worse than if it isn't. It is the
// statistic of a mixture sequential probability ratio test, which may be looked at any number of times. If the versions
// are alike, each failure is the new version's with the probability of its share of the requests, however the error
// rate varies (Lindon and Malek, "Anytime-Valid Inference for Multinomial Count Data", 2022). Unlike theirs, this
// mixture only has worse alternatives.
func evidence(sample *api.Sample) float64 {
	share := float64(sample.Requests) / float64(max(sample.Requests+sample.OldRequests, 1))
	newFailures := float64(sample.Failures)
	allFailures := float64(sample.Failures + sample.OldFailures)
	sum := 0.0
	for _, ratio := range riskRatios {
		// This is ratio^newFailures / (ratio*share + 1 - share)^allFailures, in logarithms so that neither power
		// overflows.
		sum += math.Exp(newFailures*math.Log(ratio) - allFailures*math.Log(ratio*share+1-share))
	}
	return sum / float64(len(riskRatios))
}

// doubt returns the evidence against the new version, or 0 if its error rate is within the op's margin.
func doubt(op *api.Op, sample *api.Sample) float64 {
	rate := func(failures, requests uint64) float64 { return float64(failures) / float64(max(requests, 1)) }
	increase := rate(sample.Failures, sample.Requests) - rate(sample.OldFailures, sample.OldRequests)
	if increase <= op.Probe.GetMargins()[api.TrafficErrorRate] {
		return 0
	}
	return evidence(sample)
}

// watch takes the next count of a watch once that is due, and judges it. op is a clone, which endOpenOp or s.out.Update
// stores. Only the pause between counts needs a timer: a stored op and the prober's result each cause another call.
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
	// So far, Ok only says that the requests could be counted. If they still can't after the overtime, the watch fails.
	isCounted := sample.Ok
	switch {
	case !isCounted && s.isOvertimeOver(op):
		s.endOpenOp(op, false, sample.Reason)
	case isCounted && doubt(op, sample) >= conclusive:
		sample.Ok, sample.Reason = false, comparison(sample)
		s.endOpenOp(op, false, sample.Reason)
	case isCounted && s.isGoodEnough(op, sample):
		s.endOpenOp(op, true, sample.Reason)
	default:
		s.out.Update = op
	}
	return time.Time{}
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

// count returns the requests since a watch began, or nil if they are still being counted. During a standby, it uses the
// old version's last five minutes as the baseline. If counting fails, the sample is bad and keeps the previous numbers.
func (s *step) count(op *api.Op, last *api.Sample) *api.Sample {
	// A watch that is resumed begins again, but what has failed since the op before it still counts. There is always
	// such an op, as each journal starts with "begin".
	previousOp := s.rollout.Journal[len(s.rollout.Journal)-2]
	elapsed := min(s.now.Sub(previousOp.EndedAt.AsTime()), maxCountWindow-halfSlice)
	window := elapsed + halfSlice // so that the part which nodes may miss lies before the watch
	request := ProbeOf{
		Probe: &api.Probe{Type: api.ProbeCount, Window: durationpb.New(window)}, Service: s.svc.Id, OldWindow: window,
	}
	if state.IsStandingBy(s.rollout) {
		request.OldWindow = maxCountWindow
	}
	got := &api.Sample{Reason: "this engine can't run probes"}
	if s.world.Prober != nil {
		// The prober caches its results by key, so the time of the last count makes each count a new probe.
		got = s.world.Prober.Probe(fmt.Sprintf("%s/%d", s.opKey(op), last.At.AsTime().UnixNano()), request)
	}
	if got == nil {
		return nil
	}
	sample := proto.CloneOf(last)
	sample.At, sample.Ok = timestamppb.New(s.now), got.Ok
	if !got.Ok {
		sample.Reason = "cannot count the requests: " + got.Reason
		return sample
	}
	sample.Requests, sample.Failures = got.Requests, got.Failures
	// Old tasks that stand by get no requests, so the first baseline is kept.
	if !state.IsStandingBy(s.rollout) || sample.OldRequests == 0 {
		sample.OldRequests, sample.OldFailures = got.OldRequests, got.OldFailures
	}
	sample.Reason = describeCount(sample, elapsed)
	return sample
}

// describeCount says what a count over the elapsed time has found, and how much that proves.
func describeCount(sample *api.Sample, elapsed time.Duration) string {
	within := span.Format(elapsed.Round(time.Second))
	switch {
	case sample.Requests == 0:
		return "the new version got no requests in the last " + within + ", so it is untested"
	case sample.OldRequests == 0:
		return comparison(sample) + "; without requests to the old version, they could not be compared"
	case sample.Requests < fewRequests:
		return fmt.Sprintf("%s; that is too little traffic in the last %s to judge it", comparison(sample), within)
	default:
		return fmt.Sprintf("%s; that covers its last %s", comparison(sample), within)
	}
}

func comparison(sample *api.Sample) string {
	return fmt.Sprintf("the new version failed %d of %s, and the old one %d of %d",
		sample.Failures, counted(int(sample.Requests), "request"), sample.OldFailures, sample.OldRequests)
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
