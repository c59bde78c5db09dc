package dispatch

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/state"
)

// The leader runs the probes with which a rollout judges a new version. These methods get them what only nodes have.

// Traffic sums up the requests that all nodes that are up have routed to a service's new version or, with before, to
// the previous one. While a rollout mirrors requests, only the mirrored ones count: the copies for the new version, and
// the originals for the previous one. It fails if a node doesn't answer, as that node may have had all the traffic.
func (d *Dispatcher) Traffic(
	ctx context.Context, service string, before bool, window time.Duration,
) (*api.TrafficCount, error) {
	v := d.Store.View()
	svc := v.Service(service)
	if svc == nil {
		return nil, fmt.Errorf("there is no service %q any more", service)
	}
	version := v.Probed(svc, before)
	mirrored := false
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
			a, err := d.AskWhenConnected(ctx, n.Id, &api.Ask{What: &api.Ask_Traffic{Traffic: &api.TrafficQuery{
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
		sum.Add(a)
	}
	return sum, nil
}

// returnTrip is the part of a probe's time that is reserved for the answer to travel back.
const returnTrip = 500 * time.Millisecond

// ExecInTask runs a command in a task, on whichever node it is.
func (d *Dispatcher) ExecInTask(
	ctx context.Context, task string, command []string,
) (exitCode int32, output string, err error) {
	t := d.Store.View().Task(task)
	if t == nil {
		return -1, "", fmt.Errorf("there is no task %q any more", task)
	}
	d.AwaitConnected(ctx, t.NodeId) // if not, Exec returns the error
	timeout := time.Duration(0)     // Exec's default
	if deadline, ok := ctx.Deadline(); ok {
		timeout = max(time.Until(deadline)-returnTrip, returnTrip)
	}
	return d.Exec(ctx, t.NodeId, task, command, timeout)
}

// Address returns the address at which an engine reaches a port of a service: through the ingress of its own host,
// as engines aren't in the services' networks.
func (d *Dispatcher) Address(ctx context.Context, engine, service string, port uint32) (string, error) {
	a, err := d.AskWhenConnected(ctx, engine, &api.Ask{What: &api.Ask_Address{Address: &api.AddressQuery{
		Service: service, Port: port,
	}}})
	return a.GetAddress(), err
}
