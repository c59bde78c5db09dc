package clusterapi

import (
	"context"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/engine/simulate"
	"orch/engine/state"
	"orch/engine/verdict"
)

// previewTimeout limits how long a rollout is simulated for a preview. Real rollouts get their ops from the same
// process.
const previewTimeout = 2 * time.Second

// SignalRollout sends a signal to a service's rollout.
func (s *Server) SignalRollout(
	ctx context.Context, r *connect.Request[api.SignalRolloutRequest],
) (*connect.Response[api.SignalRolloutResponse], error) {
	if v := s.Store.View(); v.Service(r.Msg.Service) == nil {
		return nil, notFound(v, "service", r.Msg.Service)
	}
	_, err := s.propose(ctx, &api.Command{Kind: &api.Command_SignalRollout{SignalRollout: &api.SignalRollout{
		ServiceId: r.Msg.Service, Signal: r.Msg.Signal, By: ca.From(ctx).ID, Full: r.Msg.Full,
	}}})
	return respond(&api.SignalRolloutResponse{Full: r.Msg.Full}, err)
}

// WatchRollout sends the status of a service's newest rollout after each change, until the service
// is removed.
func (s *Server) WatchRollout(
	ctx context.Context, r *connect.Request[api.WatchRolloutRequest], out *connect.ServerStream[api.RolloutStatus],
) error {
	missing := notFound(s.Store.View(), "service", r.Msg.Service)
	statusIn := func(v state.View) *api.RolloutStatus {
		svc := v.Service(r.Msg.Service)
		if svc == nil {
			return nil
		}
		return verdict.NewJudge(v, time.Now()).Rollout(svc)
	}
	return streamStatus(ctx, s, out, watched[*api.RolloutStatus]{status: statusIn, notFound: missing})
}

// PreviewRollout returns the ops that a service's newest rollout would still take if all went well.
func (s *Server) PreviewRollout(
	ctx context.Context, r *connect.Request[api.PreviewRolloutRequest],
) (*connect.Response[api.PreviewRolloutResponse], error) {
	v := s.Store.View()
	svc := v.Service(r.Msg.Service)
	if svc == nil {
		return nil, notFound(v, "service", r.Msg.Service)
	}
	ctx, cancel := context.WithTimeout(ctx, previewTimeout)
	defer cancel()
	return respond(simulate.Coming(ctx, v, svc, s.Strategy, time.Now()))
}
