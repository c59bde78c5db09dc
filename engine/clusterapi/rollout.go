package clusterapi

import (
	"context"
	"errors"
	"slices"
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
	if connect.CodeOf(err) == connect.CodeInvalidArgument && !r.Msg.Full {
		err = explainRepeatedSignal(s.Store.View(), r.Msg, err)
	}
	return respond(&api.SignalRolloutResponse{Full: r.Msg.Full}, err)
}

// explainRepeatedSignal adds to the refusal of a signal that the rollout has already received it, if that is so.
func explainRepeatedSignal(v state.View, r *api.SignalRolloutRequest, refusal error) error {
	rollout := v.Rollout(v.Service(r.Service).GetRolloutId())
	for _, op := range slices.Backward(rollout.GetJournal()) {
		if op.Kind == api.OpWaitSignal && op.Text == r.Signal && op.By != "" {
			return invalid("%s has already sent %q; %w", op.By, r.Signal, errors.Unwrap(refusal))
		}
	}
	return refusal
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
