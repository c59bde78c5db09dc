package web

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/doctor"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/spec"
)

const (
	// shownNotices is how many rollouts, and how many problems, the overview shows at first.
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
	problems := cs.problems(slices.DeleteFunc(slices.Clone(d.findings), func(f doctor.Finding) bool {
		return hasNotice[f.Subject.ID] && cs.repeatsRollout(f) || cs.isOnlyStarting(f)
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

// repeatsRollout reports whether a finding only says what the notice of a rollout says.
func (s *clusterState) repeatsRollout(f doctor.Finding) bool {
	switch f.Subject.Kind {
	case doctor.KindStack:
		outcome := s.stack(f.Subject.ID).GetOutcome()
		return outcome == api.OutcomePaused || outcome == api.OutcomeNeedsOperator
	case doctor.KindService:
		return f.Problem == s.service(f.Subject.ID).GetReason()
	default:
		return false
	}
}

// isOnlyStarting reports whether a finding is about a service that lacks ready tasks only because a release is starting
// them.
func (s *clusterState) isOnlyStarting(f doctor.Finding) bool {
	svc := s.service(f.Subject.ID)
	if f.Subject.Kind != doctor.KindService || svc == nil || f.Problem == svc.Warning || svc.Ready > 0 {
		return false
	}
	return svc.Mode != api.ModeJob && s.stack(f.Subject.Stack).GetOutcome() == "" && toneOf(svc.State) == busy &&
		!slices.ContainsFunc(s.tasks.Tasks, func(t *api.Task) bool {
			return t.ServiceId == f.Subject.ID && urgency(taskBadge(t).Tone) < urgency(busy)
		})
}

// problems returns a notice for each thing that has findings, the worst first. Nodes that are down and a lost leader
// come from the cluster state, because these are the cases in which the doctor is slow.
func (s *clusterState) problems(findings []doctor.Finding) (all []notice) {
	isOfCluster := func(f doctor.Finding) bool { return f.About == "cluster" }
	if s.info.Leader == "" && !slices.ContainsFunc(findings, isOfCluster) {
		all = append(all, notice{Tone: bad, Title: link{"Cluster", "/nodes"}, Text: []string{
			"It has no leader: " + cmp.Or(s.info.Reason, "the reason isn't known"),
		}})
	}
	isDown := map[string]bool{}
	for _, n := range s.sortedNodes() {
		if n.Status == api.NodeDown {
			down := nodeDownNotice(n)
			down.Title.Address = pathOf("node", n.Name)
			all, isDown[n.Name] = append(all, down), true
		}
	}
	places := map[string]int{} // in all, by Finding.About
	for _, f := range withReleasesAtServices(findings) {
		if f.Subject.Kind == doctor.KindNode && isDown[f.Subject.ID] || s.isGone(f.Subject) {
			continue
		}
		if _, ok := places[f.About]; !ok {
			places[f.About] = len(all)
			title := strings.TrimSuffix(capitalized(f.About)+": "+f.Summary, ": ")
			all = append(all, notice{Tone: warn, Title: link{title, subjectAddress(f.Subject)}})
		}
		s.addFinding(&all[places[f.About]], f)
	}
	slices.SortStableFunc(all, func(a, b notice) int { return urgency(a.Tone) - urgency(b.Tone) })
	return all
}

// withReleasesAtServices turns the finding about a failed release into a part of the one about the service that made it
// fail, if there is one. Only its remedy remains, as the service's problem is the same and more recent.
func withReleasesAtServices(findings []doctor.Finding) []doctor.Finding {
	var all, remedies []doctor.Finding
	for _, f := range findings {
		cause := -1
		if name, why, _ := strings.Cut(f.Problem, ": "); f.Subject.Kind == doctor.KindStack {
			why, _, _ = strings.Cut(why, ";") // what follows counts the failures
			id := spec.ServiceID(f.Subject.ID, name)
			cause = slices.IndexFunc(findings, func(other doctor.Finding) bool {
				return other.See.ID == id && strings.Contains(other.Problem, why)
			})
		}
		if cause < 0 {
			all = append(all, f)
		} else if f.Remedy != "" {
			remedy := doctor.Finding{About: findings[cause].About, Subject: f.Subject, Remedy: f.Remedy}
			remedies = append(remedies, remedy)
		}
	}
	return append(all, remedies...)
}

// addFinding adds a problem to a notice, with a button or else with advice.
func (s *clusterState) addFinding(n *notice, f doctor.Finding) {
	n.Text = append(n.Text, capitalized(f.Problem))
	if s.isOutage(f) {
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
		if advice := capitalized(f.Advice); strings.HasPrefix(advice, "`") && strings.Count(advice, "`") == 2 &&
			strings.HasSuffix(advice, "`") {
			n.Text = append(n.Text, "Run "+advice)
		} else {
			n.Text = append(n.Text, advice)
		}
	} else if !slices.ContainsFunc(n.Buttons, func(other offered) bool { return other.Label == b.Label }) {
		n.Buttons = append(n.Buttons, b)
	}
}

// isOutage reports whether a finding is about something that doesn't work, as opposed to a risk.
func (s *clusterState) isOutage(f doctor.Finding) bool {
	switch f.Subject.Kind {
	case doctor.KindCluster:
		return f.About == "cluster"
	case doctor.KindStack:
		return s.stack(f.Subject.ID).GetOutcome() != api.OutcomeRolledBack
	case doctor.KindService:
		svc := s.service(f.Subject.ID)
		return toneOf(svc.GetState()) == bad || svc.GetWant() > 0 && svc.GetReady() == 0
	default:
		return f.Remedy == doctor.RemedyRecoverVolume
	}
}

// isGone reports whether a node, a stack or a service was removed after the examination.
func (s *clusterState) isGone(subject doctor.Subject) bool {
	switch subject.Kind {
	case doctor.KindNode:
		return s.nodeNamed(subject.ID) == nil
	case doctor.KindStack:
		return s.stack(subject.ID) == nil
	case doctor.KindService:
		return s.service(subject.ID) == nil
	default:
		return false
	}
}
