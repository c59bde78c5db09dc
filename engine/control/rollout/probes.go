package rollout

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
)

// check ends an op with the result of its probe, once that is there.
func (s *step) check(op *api.Op) {
	sample := s.probe(op, 0)
	if sample == nil {
		return
	}
	op.Samples = []*api.Sample{sample}
	if sample.Ok {
		s.passOpenOp(op, sample.Reason)
	} else {
		s.failOpenOp(op, sample.Reason)
	}
}

// analyze takes count samples, interval apart, and ends early once more than fail_limit have
// failed.
func (s *step) analyze(op *api.Op) time.Time {
	n := len(op.Samples)
	if at := op.BegunAt.AsTime().Add(time.Duration(n) * op.Interval.AsDuration()); s.now.Before(at) {
		return at
	}
	sample := s.probe(op, n)
	if sample == nil {
		return time.Time{} // the probe is running, and its result causes another Step
	}
	op.Samples = append(op.Samples, sample)
	bad := 0
	for _, x := range op.Samples {
		if !x.Ok {
			bad++
		}
	}
	switch {
	case bad > int(op.FailLimit):
		why := fmt.Sprintf("%d of %d samples were bad, the last: %s", bad, len(op.Samples), sample.Reason)
		s.failOpenOp(op, why)
	case len(op.Samples) >= int(max(op.Count, 1)):
		s.passOpenOp(op, sample.Reason)
	default:
		s.out.Update = op
	}
	return time.Time{}
}

// probe returns the result of a probe for one sample of an op, or nil if it is pending.
func (s *step) probe(op *api.Op, sample int) *api.Sample {
	if s.world.Prober == nil {
		return &api.Sample{At: timestamppb.New(s.now), Reason: "this engine can't run probes"}
	}
	// A probe that runs a command gets the serving tasks of the target version, starting with the surges.
	request := ProbeOf{Probe: op.Probe, Service: s.svc.Id}
	for _, slot := range slices.Concat(s.surgeSlots(), s.regularSlots()) {
		if t := s.wantedTask(slot.Id, s.target()); state.IsServingReachable(t) {
			request.Tasks = append(request.Tasks, t.Id)
		}
	}
	got := s.world.Prober.Probe(fmt.Sprintf("%s/%d", s.opKey(op), sample), request)
	// The prober caches its sample, so the journal gets a copy, with the time of this Step.
	if got != nil {
		got = &api.Sample{At: timestamppb.New(s.now), Ok: got.Ok, Reason: got.Reason}
	}
	return got
}
