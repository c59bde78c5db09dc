package engine

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/state"
)

// traffic returns the traffic from the ingress of all nodes that are up to a service's new version, or to
// the previous one. While a rollout mirrors requests, it is that of the mirrored ones: their copies, or
// themselves. It fails if a node doesn't answer, as that node may have had all the traffic.
func (e *Engine) traffic(
	ctx context.Context, service string, before bool, window time.Duration,
) (*api.TrafficCount, error) {
	v := e.store.View()
	svc := v.Service(service)
	if svc == nil {
		return nil, fmt.Errorf("there is no service %q any more", service)
	}
	version, mirrored := v.Probed(svc, before), false
	if r := v.Rollout(svc.RolloutId); r != nil {
		mirrored = state.TrafficOf(r).Mirror > 0
	}
	var all errgroup.Group
	answers := make([]*api.TrafficCount, len(v.Nodes()))
	for i, n := range v.Nodes() {
		if n.Status != api.NodeUp {
			continue
		}
		all.Go(func() error {
			e.dispatcher.Connected(ctx, n.Id) // if not, Ask returns the error
			a, err := e.dispatcher.Ask(ctx, n.Id, &api.Ask{What: &api.Ask_Traffic{Traffic: &api.TrafficQuery{
				Service: service, Version: version, Window: durationpb.New(window), Mirrored: mirrored,
			}}})
			answers[i] = a.GetTraffic()
			return err
		})
	}
	if err := all.Wait(); err != nil {
		return nil, err
	}
	sum := &api.TrafficCount{Latency: make([]uint64, api.LatencyBuckets)}
	for _, a := range answers {
		sum.Requests += a.GetRequests()
		sum.Failures += a.GetFailures()
		sum.Dropped += a.GetDropped()
		sum.TooLarge += a.GetTooLarge()
		for i, n := range a.GetLatency() {
			if i < len(sum.Latency) {
				sum.Latency[i] += n
			}
		}
	}
	return sum, nil
}
