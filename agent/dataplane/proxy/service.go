package proxy

import (
	"context"
	"errors"
	"os"
	"sync"
	"time"

	"connectrpc.com/connect"

	"orch/agent/dataplane/relay"
	"orch/engine/api"
)

// service implements api.CarrierService, which the agent calls.
type service struct{ p *process }

func (s service) Hello(
	context.Context, *connect.Request[api.HelloRequest],
) (*connect.Response[api.HelloResponse], error) {
	s.p.mu.Lock()
	defer s.p.mu.Unlock()
	r := connect.NewResponse(&api.HelloResponse{
		Pid: int32(os.Getpid()), Retired: s.p.retired, RelayPort: s.p.port,
	})
	r.Header().Set(optionsHeader, "1")
	return r, nil
}

func (s service) Publish(
	ctx context.Context, r *connect.Request[api.PublishRequest],
) (*connect.Response[api.PublishResponse], error) {
	s.p.publish(ctx, r.Msg)
	return connect.NewResponse(&api.PublishResponse{}), nil
}

func (s service) Resolve(
	_ context.Context, r *connect.Request[api.Names],
) (*connect.Response[api.ResolveResponse], error) {
	s.p.resolve(r.Msg)
	return connect.NewResponse(&api.ResolveResponse{}), nil
}

func (s service) Admit(
	_ context.Context, r *connect.Request[api.Admission],
) (*connect.Response[api.AdmitResponse], error) {
	port, err := s.p.admit(r.Msg)
	if err != nil {
		return nil, connect.NewError(connect.CodeUnavailable, err)
	}
	return connect.NewResponse(&api.AdmitResponse{Port: port}), nil
}

func (s service) InFlight(
	_ context.Context, r *connect.Request[api.InFlightRequest],
) (*connect.Response[api.InFlightResponse], error) {
	wanted := map[string]bool{}
	for _, t := range r.Msg.Tasks {
		wanted[t] = true
	}
	counts := &api.InFlightResponse{Tasks: s.p.ports.InFlight(wanted), Requests: s.p.ports.AwaitRequests(wanted)}
	for task, idle := range s.p.ports.IdleConnections() {
		if counts.Tasks[task] > idle {
			counts.Tasks[task] -= idle
		} else {
			delete(counts.Tasks, task)
		}
	}
	return connect.NewResponse(counts), nil
}

func (s service) Traffic(
	_ context.Context, r *connect.Request[api.TrafficQuery],
) (*connect.Response[api.TrafficCount], error) {
	return connect.NewResponse(s.p.ports.Traffic(r.Msg)), nil
}

func (s service) Totals(
	context.Context, *connect.Request[api.TotalsRequest],
) (*connect.Response[api.TotalsResponse], error) {
	totals := &api.TotalsResponse{
		Services: s.p.ports.Totals(), InFlight: s.p.ports.TotalInFlight(), Troubled: s.p.ports.Troubled(),
	}
	return connect.NewResponse(totals), nil
}

func (s service) Load(_ context.Context, r *connect.Request[api.LoadQuery]) (*connect.Response[api.LoadReport], error) {
	return connect.NewResponse(&api.LoadReport{Services: s.p.ports.Load(r.Msg.Services)}), nil
}

func (s service) Inspect(
	ctx context.Context, r *connect.Request[api.InspectRequest],
) (*connect.Response[api.Inspection], error) {
	seen := &api.Inspection{Unreached: map[string]string{}, ForwardError: s.p.meshRelay.trouble()}
	if until, limited := ctx.Deadline(); limited { // the answer has to arrive in time, whatever hangs elsewhere
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(until)*3/4)
		defer cancel()
	}
	var work sync.WaitGroup
	work.Go(func() {
		n, err := s.p.names.Check(ctx)
		seen.Networks = uint32(n)
		if err != nil {
			seen.NamesError = err.Error()
		}
	})
	work.Go(func() { seen.SilentResolvers = s.p.names.SilentResolvers(ctx) })
	var mu sync.Mutex
	for _, node := range r.Msg.Nodes {
		work.Go(func() {
			if err := s.p.remote.Try(ctx, node); err != nil {
				mu.Lock()
				defer mu.Unlock()
				seen.Unreached[node] = err.Error()
				if errors.Is(err, relay.ErrRefused) {
					seen.Refused = append(seen.Refused, node)
				}
			}
		})
	}
	work.Wait()
	return connect.NewResponse(seen), nil
}

func (s service) Watch(
	ctx context.Context, _ *connect.Request[api.WatchRequest], out *connect.ServerStream[api.CarrierEvent],
) error {
	return s.p.hub.watch(ctx, out.Send)
}

func (s service) Retire(
	context.Context, *connect.Request[api.RetireRequest],
) (*connect.Response[api.RetireResponse], error) {
	s.p.retire()
	return connect.NewResponse(&api.RetireResponse{}), nil
}

func (s service) End(
	context.Context, *connect.Request[api.EndRequest],
) (*connect.Response[api.EndResponse], error) {
	s.p.end()
	return connect.NewResponse(&api.EndResponse{}), nil
}
