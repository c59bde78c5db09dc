package web

import (
	"context"
	"slices"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/monitor/problem"
	"orch/engine/spec"
)

const (
	// shownNotices is how many rollouts, problems and consequences of each problem the overview shows at first.
	shownNotices = 3
	// maxFetchedRollouts is how many rollouts it chooses from. Each one takes a call for each frame.
	maxFetchedRollouts = 12
)

// attention returns what needs a person: the rollouts that wait, then the problems. Other rollouts come last.
func (s *session) attention(
	ctx context.Context, cs *clusterState, d diagnosis, canaries canaryTraffic, showAll bool,
) *tree.Element {
	open := cs.openRollouts()
	if len(open) == 0 {
		clear(canaries)
	}
	fetched, _ := firstOf(open, maxFetchedRollouts, showAll, "")
	rollouts := s.rolloutNotices(ctx, cs, fetched)
	problems := cs.problems(cs.findingsToShow(d.findings, rollouts))
	if d.err != nil {
		problems = append(problems, notice{
			Tone: warn, Title: link{Text: "The cluster can't be checked for problems"},
			Text: []string{clients.Explain(d.err)},
		})
	}

	var items, advancing []*tree.Element
	byUrgency := sortedByUrgency(rollouts, func(r serviceNotice) tone { return r.Tone })
	first, _ := firstOf(byUrgency, shownNotices, showAll, "")
	for _, r := range first {
		r.Comparison = canaries.compare(ctx, s.client, cs.service(r.service).GetRollout())
		if r.Tone == busy {
			advancing = append(advancing, r.element("rollout:"+r.service))
		} else {
			items = append(items, r.element("rollout:"+r.service))
		}
	}
	shown, _ := firstOf(problems, shownNotices, showAll, "")
	for _, n := range shown {
		n.Consequences, n.More = firstOf(n.Consequences, shownNotices, showAll, "/?all=attention")
		items = append(items, n.element("problem:"+n.Title.Text))
	}
	items = append(items, advancing...)

	unfetched := len(open) - len(fetched)
	hidden := unfetched + len(rollouts) + len(problems) - len(items)
	switch {
	case hidden > 0:
		items = append(items, element("attention:more", "overview-more", hidden))
	case d.at.IsZero():
		items = append(items, element("attention:state", "overview-quiet", badge{"Checking for problems…", idle}))
	case len(items) == 0 && !cs.hasBadStack() && cs.problem == "": // the diagnosis may be older than a failure
		items = append(items, element("attention:state", "overview-quiet", badge{"Nothing needs you.", good}))
	}
	return element("attention", "overview-attention", nil, items...)
}

// serviceNotice is the notice about the rollout of a service.
type serviceNotice struct {
	notice
	service string // its id
}

// rolloutNotices fetches the status of some rollouts, and returns a notice for each one that is still open.
func (s *session) rolloutNotices(ctx context.Context, cs *clusterState, rollouts []*api.Rollout) (all []serviceNotice) {
	for _, r := range rollouts {
		if n := s.rolloutNotice(ctx, cs, r.ServiceId); n.Tone != "" {
			all = append(all, serviceNotice{n, r.ServiceId})
		}
	}
	return all
}

// findingsToShow leaves out the findings that are transient, out of date, or covered by the notice of a rollout.
func (s *clusterState) findingsToShow(findings []problem.Finding, rollouts []serviceNotice) (shown []problem.Finding) {
	hasNotice := map[string]bool{} // by the id of a service or the name of its stack
	for _, r := range rollouts {
		stack, _ := spec.SplitServiceID(r.service)
		hasNotice[r.service] = true
		hasNotice[stack] = true
	}
	for _, f := range findings {
		isAboutRollout := f.Code == problem.CodeReleaseHalted || f.Code == problem.CodeServiceFailing
		if f.Code == problem.CodeChangeBlocked {
			isAboutRollout = hasNotice[f.See.ID] // it may be another service of the stack that is blocked
		}
		// A finding with consequences stays, because they are only shown inside its notice.
		repeatsNotice := isAboutRollout && hasNotice[f.Subject.ID] && len(f.Consequences) == 0
		if repeatsNotice || f.Severity == problem.Transient || s.isGone(f.Subject) {
			continue
		}
		shown = append(shown, f)
	}
	return shown
}

func (s *clusterState) hasBadStack() bool {
	return slices.ContainsFunc(s.stacks, func(st *api.StackStatus) bool { return stackBadge(st).Tone == bad })
}

// openRollouts returns the rollouts that are in progress or halted. The oldest come first, as they most likely wait.
func (s *clusterState) openRollouts() (all []*api.Rollout) {
	for _, st := range s.stacks {
		for _, svc := range st.Services {
			if isRolloutOpen(svc.Rollout) {
				all = append(all, svc.Rollout)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b *api.Rollout) int {
		return a.CreatedAt.AsTime().Compare(b.CreatedAt.AsTime())
	})
	return all
}
