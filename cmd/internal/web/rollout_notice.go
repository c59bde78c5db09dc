package web

import (
	"context"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/engine/api"
	"orch/engine/spec"
)

// rolloutNotice returns a notice about a service's rollout if that is in progress or needs a person, or else none.
func (s *session) rolloutNotice(ctx context.Context, cs *clusterState, serviceID string) notice {
	if !isRolloutOpen(cs.service(serviceID).GetRollout()) {
		return notice{}
	}
	n := notice{Tone: warn, Title: link{"Rollout of " + serviceID, pathOf("rollout", serviceID)}}
	r, err := newestRollout(ctx, s.client, serviceID)
	switch {
	case err != nil:
		n.Text = []string{"Its state is unknown: " + clients.Explain(err)}
	case !isRolloutOpen(r.Rollout):
		return notice{}
	default:
		st := rolloutStateOf(r)
		n.Tone, n.Buttons = st.badge.Tone, rolloutButtons(cs, r)
		n.Title.Text = serviceID + ": " + st.headline
		n.Text = []string{rolloutChange(r.Rollout) + ". " + st.details[0]}
		if change := render.SourceChange(r.FromSource, r.ToSource, "→"); change != "" {
			n.Text = append(n.Text, spec.SourceLabel(r.FromSource, r.ToSource)+": "+change)
		}
	}
	return n
}

// rolloutBelowVerdict is rolloutNotice for a page that already says why the service's change is blocked.
func (s *session) rolloutBelowVerdict(ctx context.Context, cs *clusterState, serviceID string) notice {
	n := s.rolloutNotice(ctx, cs, serviceID)
	if len(n.Text) > 0 && cs.verdictOf(serviceID).Change.State == api.ChangeBlocked {
		n.Text[0] = rolloutChange(cs.service(serviceID).Rollout)
	}
	return n
}
