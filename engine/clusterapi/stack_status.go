package clusterapi

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/schedule"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/verdict"
)

// ListStacks returns the status of all stacks.
func (s *Server) ListStacks(
	ctx context.Context, _ *connect.Request[api.ListStacksRequest],
) (*connect.Response[api.ListStacksResponse], error) {
	return connect.NewResponse(&api.ListStacksResponse{Stacks: s.stackStatuses("")}), nil
}

// ListServices returns the status of a stack's services, or of all.
func (s *Server) ListServices(
	ctx context.Context, r *connect.Request[api.ListServicesRequest],
) (*connect.Response[api.ListServicesResponse], error) {
	if v, name := s.Store.View(), r.Msg.Stack; name != "" && v.Stack(name) == nil {
		return nil, notFound(v, "stack", name)
	}
	return connect.NewResponse(&api.ListServicesResponse{Stacks: s.stackStatuses(r.Msg.Stack)}), nil
}

// stackStatuses returns the status of the stack named only, or of all stacks if that is "".
func (s *Server) stackStatuses(only string) []*api.StackStatus {
	v, now := s.Store.View(), time.Now()
	judge := verdict.NewJudge(v, now)
	var all []*api.StackStatus
	for _, st := range v.Stacks() {
		if !matchesFilter(only, st.Name) {
			continue
		}
		stack := judge.Stack(st.Name)
		for _, svc := range stack.Services {
			row := v.Service(spec.ServiceID(st.Name, svc.Name))
			// Once nothing moves any more, point out a service whose replicas all run on one node although they
			// needn't.
			if verdict.OfService(stack, svc).IsSettled() {
				svc.OnlyNode = schedule.OnlyNode(v, row, now)
			}
		}
		all = append(all, stack)
	}
	return all
}

// ListReleases returns a stack's releases, newest first.
func (s *Server) ListReleases(
	_ context.Context, r *connect.Request[api.ListReleasesRequest],
) (*connect.Response[api.ListReleasesResponse], error) {
	v := s.Store.View()
	if v.Stack(r.Msg.Stack) == nil {
		return nil, notFound(v, "stack", r.Msg.Stack)
	}
	out := &api.ListReleasesResponse{}
	for _, release := range slices.Backward(v.Releases(r.Msg.Stack)) {
		if why := describeHaltedRollouts(v, release); why != "" {
			release = proto.CloneOf(release)
			release.Reason, release.ReasonPhrase = why, nil
		}
		out.Releases = append(out.Releases, release)
	}
	return connect.NewResponse(out), nil
}

// InspectService returns a service with its slots, tasks and rollouts.
func (s *Server) InspectService(
	ctx context.Context, r *connect.Request[api.InspectServiceRequest],
) (*connect.Response[api.InspectServiceResponse], error) {
	v := s.Store.View()
	svc := v.Service(r.Msg.Service)
	if svc == nil {
		return nil, notFound(v, "service", r.Msg.Service)
	}
	out := &api.InspectServiceResponse{
		Service: svc, Status: verdict.NewJudge(v, time.Now()).Service(svc), Slots: v.SlotsOf(svc.Id),
		Tasks: v.TasksOf(svc.Id), Rollouts: v.RolloutsOf(svc.Id),
	}
	addMissingGrants(ctx, v, out)
	return connect.NewResponse(out), nil
}

// describeHaltedRollouts returns which rollouts keep a release in progress from continuing until an operator
// intervenes, or "".
func describeHaltedRollouts(v state.View, r *api.Release) string {
	if r.Outcome != "" || r.Phase == api.PhaseQueued {
		return ""
	}
	var all []string
	for _, svc := range v.ServicesOf(r.Stack) {
		if ro := v.Rollout(svc.RolloutId); ro.GetRelease() == r.Number && state.Halted(ro) {
			all = append(all, fmt.Sprintf("%s %s: %s", svc.Name, phrase.Outcome(ro.Outcome), phrase.Reason(ro)))
		}
	}
	return strings.Join(all, "; ")
}
