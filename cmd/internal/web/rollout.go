package web

import (
	"cmp"
	"context"
	"fmt"

	"orch/cmd/internal/load"
	"orch/cmd/internal/render"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/verdict"
)

// rollout is the view of a service's newest rollout: its state, its steps, both versions side by side, the line that
// its strategy is at, and the traffic of both versions.
func (s *session) rollout(id string) content {
	var preview rolloutPreview
	var usage recent[api.GetUsageResponse]
	var rollback serviceRollback
	var source strategySource
	return func(ctx context.Context, cs *clusterState) (*tree.Element, error) {
		status, err := newestRollout(ctx, s.client, id)
		if err != nil {
			return nil, err
		}
		r := status.Rollout
		if r == nil {
			return pageOf(heading{Title: "Rollout of " + id}.element(), card{}.element("none", empty{
				Title: "No rollout yet",
				Text:  "The service still runs its first version. Deploy a change to its tasks to start a rollout.",
			}.element("none:why"))), nil
		}
		// The calls below only add details to the page, and share one deadline.
		ctx, cancel := context.WithTimeout(ctx, responseTimeout)
		defer cancel()
		preview.update(ctx, s.client, r)
		s.loadServiceUsage(ctx, &usage, id)
		history := load.TrafficByVersion(usage.response, id)
		coming, outlook := preview.after(r)
		steps := rolloutStepsOf(r, coming)
		state := rolloutStateOf(status)
		charts := rolloutCharts(r, steps, history, usage.at)
		var gaps *tree.Element
		if charts != nil {
			gaps = chartGaps(usage.response, load.NodesWithoutTraffic(usage.response))
		}
		head := rolloutHeading(r, state.badge)
		var back []offered
		var noRollback *tree.Element
		if r.Outcome != api.OutcomeRolledBack { // or the button would undo an earlier rollout than this page's
			back, noRollback = rollback.button(ctx, s.client, cs, id)
		}
		head.Buttons = append(head.Buttons, back...)
		return pageOf(
			head.element(), rolloutBanner(cs, status, state).element("state"), noRollback,
			rolloutTimeline(steps, outlook),
			group("detail", "column span-7",
				rolloutVersions(cs, status, history),
				source.element(ctx, s.client, r, steps)),
			cmp.Or(failedPart("charts", usage.err), charts), gaps,
		), nil
	}
}

// rolloutBanner says what state a rollout is in. A success doesn't hide that the service has broken since.
func rolloutBanner(cs *clusterState, status *api.RolloutStatus, state rolloutState) notice {
	n := notice{Tone: state.badge.Tone, Title: link{Text: state.headline}, Text: state.details}
	n.Buttons = rolloutButtons(cs, status)
	stack, _ := spec.SplitServiceID(status.Service)
	if st := cs.stack(stack); st.GetRelease() == status.Rollout.Release {
		n.Buttons = append(n.Buttons, failedLogButton(st)...)
	}
	v := verdict.OfService(cs.stack(stack), status.Status)
	if n.Tone == good && v.HasFault() {
		n.Tone = healthBadge(v).Tone
		n.Text = []string{"The service is now " + verdict.HealthWords(v.Health.State) + ".", causeText(v.Health.Cause)}
		n.Causes = cs.causeLinks(stack, v.Health.Cause)
	}
	return n
}

func rolloutHeading(r *api.Rollout, state badge) heading {
	stack, _ := spec.SplitServiceID(r.ServiceId)
	strategy := render.StrategyName(r)
	if r.Plain {
		strategy = ""
	}
	h := heading{Title: capitalized(termsOf(r).Noun) + " of " + r.ServiceId, State: state, Facts: []fact{
		{"Release", cell{Text: fmt.Sprintf("%s #%d", stack, r.Release), Address: pathOf("stack", stack)}},
		{"Strategy", cell{Text: strategy}},
		{"Started", cell{Text: render.ClockTime(r.CreatedAt)}},
	}}
	h.Buttons = linkButton("Tasks and logs", pathOf("service", r.ServiceId))
	switch {
	case r.EndedAt != nil && !isRolloutOpen(r):
		took := r.EndedAt.AsTime().Sub(r.CreatedAt.AsTime())
		h.Facts = append(h.Facts, fact{"Duration", cell{Text: briefDuration(took)}})
	case r.Outcome == "":
		h.Facts = append(h.Facts, fact{"Deadline", cell{Text: render.ClockTime(r.Deadline)}})
	}
	return h
}
