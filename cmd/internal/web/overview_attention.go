package web

import (
	"context"
	"slices"

	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/monitor/problem"
	"orch/engine/spec"
	"orch/engine/verdict"
	"orch/internal/prose"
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
	findings, covered := cs.splitFindings(d.findings, rollouts)
	problems := append(cs.problems(findings), d.failure()...)

	var items, advancing []*tree.Element
	byUrgency := sortedByUrgency(rollouts, func(r serviceNotice) tone { return r.Tone })
	first, _ := firstOf(byUrgency, shownNotices, showAll, "")
	for _, r := range first {
		r.Comparison = canaries.compare(ctx, s.client, cs.service(r.service).GetRollout())
		if f, isCovered := covered[r.service]; isCovered {
			r.Buttons = append(r.Buttons, cs.acknowledgeButton([]problem.Finding{f})...)
		}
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
		items = append(items, element("attention:state", "overview-quiet", cs.quietState()))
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

// splitFindings returns the findings that need a notice of their own and, by service, the worst one that the notice of
// its rollout covers. It leaves out the findings that are transient or out of date.
func (s *clusterState) splitFindings(
	findings []problem.Finding, rollouts []serviceNotice,
) (shown []problem.Finding, covered map[string]problem.Finding) {
	covered = map[string]problem.Finding{}
	for _, f := range findings {
		if f.Severity == problem.Transient || s.isGone(f.Subject) {
			continue
		}
		i := slices.IndexFunc(rollouts, func(r serviceNotice) bool { return r.covers(f) })
		if i < 0 {
			shown = append(shown, f)
			continue
		}
		service := rollouts[i].service
		if other, exists := covered[service]; !exists || f.Severity > other.Severity {
			covered[service] = f
		}
	}
	return shown, covered
}

// covers reports whether a finding would only repeat the notice of a rollout.
func (r serviceNotice) covers(f problem.Finding) bool {
	if len(f.Consequences) > 0 || f.Acknowledgement != nil {
		return false // these are only shown inside the finding's own notice
	}
	stack, _ := spec.SplitServiceID(r.service)
	switch f.Code {
	case problem.CodeReleaseHalted:
		return f.Subject.ID == stack
	case problem.CodeServiceFailing:
		return f.Subject.ID == r.service
	case problem.CodeChangeBlocked:
		return f.See.ID == r.service // it may be another service of the stack that is blocked
	default:
		return false
	}
}

// quietState returns what the overview says if it has no notice.
func (s *clusterState) quietState() badge {
	var starting []string
	for _, st := range s.stacks {
		if verdict.OfStack(st).Health.Cause.GetCode() == api.CauseFirstStart {
			starting = append(starting, st.Stack)
		}
	}
	switch len(starting) {
	case 0:
		return badge{"Nothing needs you.", good}
	case 1:
		return badge{"Stack " + starting[0] + " is still starting. Nothing needs you so far.", busy}
	}
	return badge{"Stacks " + prose.FirstFew(starting) + " are still starting. Nothing needs you so far.", busy}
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
