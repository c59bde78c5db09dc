package probe

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/rollout"
)

// nodeCounts is a result of Asker.Requests.
type nodeCounts struct {
	counts []*api.TrafficCount
	silent []string
	err    error
}

// sampleCounts returns the sample of a probe of type count. It is good if the requests could be counted: a rollout's
// watch decides what follows from its finding.
func (a *Asker) sampleCounts(ctx context.Context, request rollout.ProbeOf) *api.Sample {
	count := request.Count
	if a.Requests == nil || count == nil {
		return &api.Sample{At: timestamppb.Now(), Reason: "traffic is not counted here"}
	}
	query := func(version string, window time.Duration) (got nodeCounts) {
		got.counts, got.silent, got.err = a.Requests(ctx, &api.TrafficQuery{
			Service: request.Service, Version: version, Window: durationpb.New(window), ByTask: true,
			Mirrored: count.IsMirrored,
		})
		return got
	}
	window, oldWindow := count.Windows()
	var toOld nodeCounts
	var work sync.WaitGroup
	work.Go(func() { toOld = query(count.OldVersion, oldWindow) })
	toNew := query(count.NewVersion, window)
	work.Wait()
	if err := cmp.Or(toNew.err, toOld.err); err != nil {
		return &api.Sample{At: timestamppb.Now(), Reason: oneLine(err.Error(), maxReason)}
	}
	// If a node had only reported its requests to the new version, an outage of both would look like that one's fault.
	if !slices.Equal(toNew.silent, toOld.silent) {
		return &api.Sample{At: timestamppb.Now(), Reason: "a node has only answered for one of the versions"}
	}
	sample := count.Judge(toNew.counts, toOld.counts, toNew.silent)
	sample.At = timestamppb.Now()
	return sample
}
