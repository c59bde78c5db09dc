package clusterapi

import (
	"context"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/image/refresh"
	"orch/engine/image/tagcheck"
	"orch/engine/security/audit"
	"orch/engine/state"
	"orch/internal/span"
)

// minTagCheckInterval keeps a mistaken unit from flooding registries.
const minTagCheckInterval = 5 * time.Second

// ListImageStandings says which of the images that services run have newer versions. It asks nobody.
func (s *Server) ListImageStandings(
	_ context.Context, r *connect.Request[api.ListImageStandingsRequest],
) (*connect.Response[api.ListImageStandingsResponse], error) {
	v, stack := s.Store.View(), r.Msg.Stack
	if stack != "" && v.Stack(stack) == nil {
		return nil, notFound(v, "stack", stack)
	}
	standings := s.Standings
	if standings == nil {
		standings = new(tagcheck.Schedule).Standings
	}
	out := &api.ListImageStandingsResponse{}
	for _, st := range v.Stacks() {
		if !st.Removed && matchesFilter(stack, st.Name) {
			out.Images = append(out.Images, standings(v, st.Name)...)
		}
	}
	var refused refresh.Refusals
	if s.Refusals != nil {
		refused = s.Refusals()
	}
	refresh.AddOutlooks(v, out.Images, refused, time.Now())
	return connect.NewResponse(out), nil
}

// SetTagChecks changes how often the leader checks whether tags have moved.
func (s *Server) SetTagChecks(
	ctx context.Context, r *connect.Request[api.SetTagChecksRequest],
) (*connect.Response[api.SetTagChecksResponse], error) {
	interval := r.Msg.Interval.AsDuration()
	isOff := interval == 0
	if !r.Msg.Interval.IsValid() || (!isOff && interval < minTagCheckInterval) {
		return nil, invalid("the checks of tags need an interval of at least 5s, such as 6h or 1d, or \"off\"")
	}
	if s.Store.View().Cluster().GetVersion() < state.KeepsTags {
		return nil, blocked("tags are only checked once all engines are upgraded: run `orch upgrade`")
	}
	detail := "every " + span.Format(interval)
	if isOff {
		detail = "off"
	}
	audit.Describe(ctx, &api.AuditEntry{Detail: detail})
	set := &api.SetCluster{TagCheckInterval: r.Msg.Interval}
	_, err := s.propose(ctx, &api.Command{Kind: &api.Command_SetCluster{SetCluster: set}})
	return respond(&api.SetTagChecksResponse{}, err)
}
