package web

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"orch/cmd/internal/cli"
	"orch/engine/api"
	"orch/engine/monitor/problem"
	"orch/internal/lazyregexp"
	"orch/internal/prose"
)

// problems returns the notices of the whole cluster's findings. It adds a lost leader and the nodes that are down if
// the doctor hasn't reported them yet, because these are the cases in which it is slow.
func (s *clusterState) problems(findings []problem.Finding) []notice {
	ensure := func(f problem.Finding) {
		isSame := func(other problem.Finding) bool { return other.Code == f.Code && other.Subject == f.Subject }
		if !slices.ContainsFunc(findings, isSame) {
			findings = slices.Insert(findings, 0, f)
		}
	}
	// Each finding is inserted at the front, so the lost leader ends up first, followed by the nodes in order.
	for _, n := range slices.Backward(s.sortedNodes()) {
		if n.Status == api.NodeDown {
			ensure(problem.NodeDown(n, time.Now()).For(s.info))
		}
	}
	if s.info.Leader == "" {
		ensure(problem.NoLeader(s.info).For(s.info))
	}
	return s.findingNotices(findings)
}

// findingNotices returns a notice for each thing or group of nodes that has findings, the worst first.
func (s *clusterState) findingNotices(findings []problem.Finding) (all []notice) {
	findings, acknowledged := problem.SplitAcknowledged(findings)
	shown := map[string][]problem.Finding{}
	places := map[string]int{} // in all, by what the findings are about
	for _, same := range byCause(findings) {
		key := about(same)
		if _, ok := places[key]; !ok {
			places[key] = len(all)
			all = append(all, notice{})
		}
		all[places[key]] = s.withFindings(all[places[key]], same...)
		shown[key] = append(shown[key], same...)
	}
	for key, i := range places {
		all[i].Buttons = append(all[i].Buttons, s.acknowledgeButton(shown[key])...)
	}
	all = append(all, s.acknowledgedNotices(acknowledged)...)
	return sortedByUrgency(all, func(n notice) tone { return n.Tone })
}

// byCause groups the findings of nodes that have the same problem; other findings stay alone.
func byCause(findings []problem.Finding) (all [][]problem.Finding) {
	places := map[string]int{} // in all
	for _, f := range findings {
		key := fmt.Sprintln(f.Subject.Kind, f.Code, cmp.Or(f.Group, f.Problem))
		if _, ok := places[key]; !ok || f.Subject.Kind != problem.KindNode {
			places[key] = len(all)
			all = append(all, nil)
		}
		all[places[key]] = append(all[places[key]], f)
	}
	return all
}

// about names the subjects of a group of findings, as in "node n1" or "engines n1 and n2".
func about(same []problem.Finding) string {
	names := cli.Texts(same, func(f problem.Finding) string { return f.Subject.ID })
	names = slices.Compact(names)
	if len(names) == 1 {
		return same[0].About
	}
	noun := strings.TrimSuffix(same[0].About, " "+same[0].Subject.ID)
	return noun + "s " + prose.List(names)
}

// nodeArgument matches the name of a node in the commands that the doctor advises.
var nodeArgument = lazyregexp.New("(orch node rm|orch node activate|--node) [^ `]+")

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
		if f.Severity == problem.Critical {
			n.Tone = bad
		} else if n.Tone == "" {
			n.Tone = warn
		}
		isFailedRelease := f.Summary != ""
		if isFailedRelease {
			n.Buttons = append(n.Buttons, failedLogButton(s.stack(f.Subject.ID))...)
		}
		b := s.findingButton(f)
		if isShared {
			// Each node gets its own button. Without the node's name, their advice is the same and appears once.
			b.Label += ": " + f.Subject.ID
			f.Advice = nodeArgument.ReplaceAllString(f.Advice, "$1 NODE")
		}
		leadsNowhere := b.Action == "" && b.Address == ""
		if leadsNowhere {
			advice = append(advice, f.Advice)
			nodes[f.Advice] = append(nodes[f.Advice], f.Subject.ID)
		} else if !slices.ContainsFunc(n.Buttons, func(other offered) bool { return other.Label == b.Label }) {
			n.Buttons = append(n.Buttons, b)
		}
		problems = append(problems, f.Problem)
		nodes[f.Problem] = append(nodes[f.Problem], f.Subject.ID)
		consequences = append(consequences, f.Consequences...)
	}
	for _, text := range append(problems, advice...) {
		names, isPending := nodes[text]
		if !isPending {
			continue // an earlier finding had the same text
		}
		delete(nodes, text)
		if isShared && len(names) < len(same) {
			n.Text = append(n.Text, prose.List(slices.Compact(names))+": "+text)
		} else {
			n.Text = append(n.Text, capitalized(text))
		}
	}
	slices.SortStableFunc(consequences, func(a, b problem.Finding) int {
		return cmp.Or(cmp.Compare(b.Severity, a.Severity), cmp.Compare(s.distanceOf(a), s.distanceOf(b)))
	})
	consequences, acknowledged := problem.SplitAcknowledged(consequences)
	for _, c := range byCause(consequences) {
		n.Consequences = append(n.Consequences, s.withFindings(notice{}, c...))
	}
	n.Consequences = append(n.Consequences, s.acknowledgedNotices(acknowledged)...)
	return n
}

// distanceOf ranks a consequence by how indirect it is, so that a database comes before the services that need it.
func (s *clusterState) distanceOf(f problem.Finding) int {
	if f.Subject.Kind == problem.KindService && s.verdictOf(f.Subject.ID).Health.Cause.GetDependency() != "" {
		return 1
	}
	return 0
}

// findingButton returns the remedy of a finding if the operator may apply it, and otherwise the link to its details.
// That link has no address if there is no such page.
func (s *clusterState) findingButton(f problem.Finding) offered {
	if remedy := s.offer(remedyButton(f)); len(remedy) > 0 && remedy[0].Action != "" {
		return remedy[0]
	}
	return linkButton("Details", subjectAddress(f.See))[0]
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
