package web

import (
	"cmp"
	"context"
	"slices"
	"time"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/monitor/problem"
	"orch/engine/spec"
)

const (
	// shownNotices is how many rollouts, problems and consequences of each problem the overview shows at first.
	shownNotices = 3
	// askedRollouts is how many rollouts it chooses from. Each one takes a call for each frame.
	askedRollouts = 12
)

// attention returns what needs a person: the rollouts that wait, then the problems. Other rollouts come last.
func (s *session) attention(
	ctx context.Context, cs *clusterState, d diagnosis, canaries canaryTraffic, isFull bool,
) *tree.Element {
	open := cs.openRollouts()
	if len(open) == 0 {
		clear(canaries)
	}
	asked, _ := firstOf(open, askedRollouts, isFull, "")
	type rollout struct {
		notice
		service string
	}
	var rollouts []rollout
	hasNotice := map[string]bool{} // by the id of a service or the name of its stack
	for _, r := range asked {
		if n := s.rolloutNotice(ctx, cs, r.ServiceId); n.Tone != "" {
			stack, _ := spec.SplitServiceID(r.ServiceId)
			rollouts = append(rollouts, rollout{n, r.ServiceId})
			hasNotice[r.ServiceId], hasNotice[stack] = true, true
		}
	}
	isCalm := !slices.ContainsFunc(cs.stacks, func(st *api.StackStatus) bool {
		return slices.ContainsFunc(st.Services, func(svc *api.ServiceStatus) bool {
			return cs.serviceBadge(st.Stack, svc).Tone == bad
		})
	})
	problems := cs.problems(slices.DeleteFunc(slices.Clone(d.findings), func(f problem.Finding) bool {
		repeatsRollout := hasNotice[f.Subject.ID] && len(f.Consequences) == 0 &&
			(f.Code == problem.CodeReleaseHalted || f.Code == problem.CodeServiceFailing)
		return repeatsRollout || f.Severity == problem.Transient || cs.isGone(f.Subject)
	}))
	if d.err != nil {
		problems = append(problems, notice{
			Tone: warn, Title: link{Text: "The cluster can't be checked for problems"},
			Text: []string{clients.Explain(d.err)},
		})
	}
	var items, calm []*tree.Element
	first, _ := firstOf(urgentFirst(rollouts, 0, func(r rollout) tone { return r.Tone }), shownNotices, isFull, "")
	for _, r := range first {
		r.Comparison = canaries.compare(ctx, s.client, cs.service(r.service).GetRollout())
		if r.Tone == busy {
			calm = append(calm, r.element("rollout:"+r.service))
		} else {
			items = append(items, r.element("rollout:"+r.service))
		}
	}
	shown, _ := firstOf(problems, shownNotices, isFull, "")
	for _, n := range shown {
		n.Consequences, n.More = firstOf(n.Consequences, shownNotices, isFull, "/?all=attention")
		items = append(items, n.element("problem:"+n.Title.Text))
	}
	items = append(items, calm...)
	switch hidden := len(open) - len(asked) + len(rollouts) + len(problems) - len(items); {
	case hidden > 0:
		items = append(items, element("attention:more", "overview-more", hidden))
	case d.at.IsZero():
		items = append(items, element("attention:state", "overview-quiet", badge{"Checking for problems…", idle}))
	case len(items) == 0 && isCalm && cs.problem == "":
		items = append(items, element("attention:state", "overview-quiet", badge{"Nothing needs you.", good}))
	}
	return element("attention", "overview-attention", nil, items...)
}

// openRollouts returns the rollouts that are in progress or halted. The oldest come first, as they most likely wait.
func (s *clusterState) openRollouts() (all []*api.Rollout) {
	for _, st := range s.stacks {
		for _, svc := range st.Services {
			if rolloutIsOpen(svc.Rollout) {
				all = append(all, svc.Rollout)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b *api.Rollout) int {
		return a.CreatedAt.AsTime().Compare(b.CreatedAt.AsTime())
	})
	return all
}

// problems returns a notice for each thing that has findings, the worst first. It adds a lost leader and the nodes that
// are down if the doctor hasn't reported them yet, because these are the cases in which it is slow.
func (s *clusterState) problems(findings []problem.Finding) (all []notice) {
	ensure := func(f problem.Finding) {
		isSame := func(other problem.Finding) bool { return other.Code == f.Code && other.Subject == f.Subject }
		if !slices.ContainsFunc(findings, isSame) {
			findings = slices.Insert(findings, 0, f)
		}
	}
	for _, n := range slices.Backward(s.sortedNodes()) {
		if n.Status == api.NodeDown {
			ensure(problem.NodeDown(n, time.Now()).For(s.info))
		}
	}
	if s.info.Leader == "" {
		ensure(problem.NoLeader(s.info).For(s.info))
	}
	places := map[string]int{} // in all, by Finding.About
	for _, f := range findings {
		if _, ok := places[f.About]; !ok {
			places[f.About], all = len(all), append(all, notice{})
		}
		all[places[f.About]] = s.withFinding(all[places[f.About]], f)
	}
	return urgentFirst(all, 0, func(n notice) tone { return n.Tone })
}

// withFinding adds a finding to a notice, which may be empty, with a button or else with advice.
func (s *clusterState) withFinding(n notice, f problem.Finding) notice {
	n.Title = link{capitalized(f.Title()), subjectAddress(f.Subject)}
	n.Text = append(n.Text, capitalized(f.Problem))
	if n.Tone = cmp.Or(n.Tone, warn); f.Severity == problem.Critical {
		n.Tone = bad
	}
	if f.Summary != "" {
		n.Buttons = append(n.Buttons, failedLogButton(s.stack(f.Subject.ID))...)
	}
	b := linkButton("Details", subjectAddress(f.See))[0]
	if remedy := s.offer(remedyButton(f)); len(remedy) > 0 && remedy[0].Action != "" {
		b = remedy[0]
	}
	if b.Action == "" && b.Address == "" {
		n.Text = append(n.Text, capitalized(f.Advice))
	} else if !slices.ContainsFunc(n.Buttons, func(other offered) bool { return other.Label == b.Label }) {
		n.Buttons = append(n.Buttons, b)
	}
	for _, c := range f.Consequences {
		n.Consequences = append(n.Consequences, s.withFinding(notice{}, c))
	}
	return n
}

// isGone reports whether a node, a stack or a service was removed after the examination.
func (s *clusterState) isGone(subject problem.Subject) bool {
	switch subject.Kind {
	case problem.KindNode:
		return s.nodeNamed(subject.ID) == nil
	case problem.KindStack:
		return s.stack(subject.ID) == nil
	case problem.KindService:
		return s.service(subject.ID) == nil
	default:
		return false
	}
}
