package web

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/monitor/problem"
	"orch/engine/spec"
	"orch/internal/prose"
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

// problems returns a notice for each thing or group of nodes that has findings, the worst first. It adds a lost leader
// and the nodes that are down if the doctor hasn't reported them yet, because these are the cases in which it is slow.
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
	places := map[string]int{} // in all, by what the findings are about
	for _, same := range byCause(findings) {
		key := about(same)
		if _, ok := places[key]; !ok {
			places[key], all = len(all), append(all, notice{})
		}
		all[places[key]] = s.withFindings(all[places[key]], same...)
	}
	return urgentFirst(all, 0, func(n notice) tone { return n.Tone })
}

// byCause groups the findings of nodes that have the same problem; other findings stay alone.
func byCause(findings []problem.Finding) (all [][]problem.Finding) {
	places := map[string]int{} // in all
	for _, f := range findings {
		key := fmt.Sprintln(f.Subject.Kind, f.Code, cmp.Or(f.Group, f.Problem))
		if _, ok := places[key]; !ok || f.Subject.Kind != problem.KindNode {
			places[key], all = len(all), append(all, nil)
		}
		all[places[key]] = append(all[places[key]], f)
	}
	return all
}

// about names the subjects of a group of findings, as in "node n1" or "engines n1 and n2".
func about(same []problem.Finding) string {
	names := cli.Texts(same, func(f problem.Finding) string { return f.Subject.ID })
	if names = slices.Compact(names); len(names) == 1 {
		return same[0].About
	}
	noun := strings.TrimSuffix(same[0].About, " "+same[0].Subject.ID)
	return noun + "s " + prose.List(names)
}

// nodeArgument matches the name of a node in the commands that the doctor advises.
var nodeArgument = regexp.MustCompile("(orch node rm|orch node activate|--node) [^ `]+")

// withFindings adds a group of findings to a notice, which may be empty, each with a button or else with advice. A
// text appears once, and starts with the names of its nodes unless it applies to all of them.
func (s *clusterState) withFindings(n notice, same ...problem.Finding) notice {
	n.Title = link{capitalized(same[0].Title()), subjectAddress(same[0].Subject)}
	isShared := about(same) != same[0].About
	if isShared {
		n.Title = link{capitalized(about(same)), nodesSection.Address}
	}
	var problems, advice []string
	var consequences []problem.Finding
	nodes := map[string][]string{} // by text
	for _, f := range same {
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
		if isShared {
			b.Label, f.Advice = b.Label+": "+f.Subject.ID, nodeArgument.ReplaceAllString(f.Advice, "$1 NODE")
		}
		if b.Action == "" && b.Address == "" {
			advice, nodes[f.Advice] = append(advice, f.Advice), append(nodes[f.Advice], f.Subject.ID)
		} else if !slices.ContainsFunc(n.Buttons, func(other offered) bool { return other.Label == b.Label }) {
			n.Buttons = append(n.Buttons, b)
		}
		problems, nodes[f.Problem] = append(problems, f.Problem), append(nodes[f.Problem], f.Subject.ID)
		consequences = append(consequences, f.Consequences...)
	}
	for _, text := range append(problems, advice...) {
		if names := nodes[text]; isShared && names != nil && len(names) < len(same) {
			n.Text = append(n.Text, prose.List(slices.Compact(names))+": "+text)
		} else if names != nil {
			n.Text = append(n.Text, capitalized(text))
		}
		delete(nodes, text)
	}
	slices.SortStableFunc(consequences, func(a, b problem.Finding) int { return cmp.Compare(b.Severity, a.Severity) })
	for _, c := range byCause(consequences) {
		n.Consequences = append(n.Consequences, s.withFindings(notice{}, c...))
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
