package rollout

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/span"
)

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
