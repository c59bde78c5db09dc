package web

import (
	"slices"
	"time"

	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/monitor/problem"
)

// nodeProblems returns the notices of a node. address leads to the page with all consequences of each.
func (s *clusterState) nodeProblems(n *api.Node, d diagnosis, showAll bool, address string) []*tree.Element {
	findings, _ := s.splitFindings(findingsOfNode(d.findings, n.Name), nil)
	var items []*tree.Element
	// The doctor may be slow or fail, so what the node's state shows is there until it has reported the same.
	known, code := s.knownProblem(n)
	if !slices.ContainsFunc(findings, func(f problem.Finding) bool { return f.Code == code }) {
		items = append(items, known.element("problem"))
	}
	for _, found := range append(s.findingNotices(findings), d.failure()...) {
		found.Consequences, found.More = firstOf(found.Consequences, shownNotices, showAll, address)
		items = append(items, found.element("problem:"+found.Title.Text))
	}
	return items
}

// findingsOfNode returns the findings about a node, including those that are listed under a cause elsewhere.
func findingsOfNode(findings []problem.Finding, name string) (own []problem.Finding) {
	node := problem.Subject{Kind: problem.KindNode, ID: name}
	for _, f := range findings {
		if f.Subject == node {
			own = append(own, f)
		} else {
			own = append(own, findingsOfNode(f.Consequences, name)...)
		}
	}
	return own
}

// knownProblem says why a node is down, unfit or without Docker, and returns the doctor's code for that. It returns
// zero values if the node is none of these.
func (s *clusterState) knownProblem(n *api.Node) (notice, problem.Code) {
	if n.Status == api.NodeDown {
		return s.withFindings(notice{}, problem.NodeDown(n, time.Now()).For(s.info)), problem.CodeNodeDown
	}
	if why := s.nodes.Unfit[n.Id]; why != "" {
		title := link{Text: "Its engine can't do its work"}
		return notice{Tone: bad, Title: title, Text: []string{why}}, problem.CodeEngineUnfit
	}
	if why := s.dockerError(n); why != "" {
		title := link{Text: "Docker can't be used"}
		return notice{Tone: warn, Title: title, Text: []string{why}}, problem.CodeRuntimeUnusable
	}
	return notice{}, ""
}
