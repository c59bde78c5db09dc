package problem

import (
	"fmt"
	"slices"

	"orch/engine/api"
)

// examineNetworks adds one problem for each node and kind of check that failed there.
func (ev *Evidence) examineNetworks(add func(Finding)) {
	if ev.NetworkError != nil {
		add(subject(KindCluster, "").finding(CodeNetworkUnchecked,
			"its networks could not be checked: "+ev.NetworkError.Error(), "run `orch network check`"))
	}
	nodes := map[string]*api.Node{}
	for _, n := range ev.Nodes {
		nodes[n.Name] = n
	}
	type kind struct{ node, what string }
	var first []*api.Finding // of each kind
	count := map[kind]int{}
	causes := networkCausesIn(ev.Network)
	for _, f := range ev.Network {
		if !isNetworkProblem(f, nodes) {
			continue
		}
		if f.Note {
			add(blockedPortFinding(f))
			continue
		}
		if causes.explain(f) {
			continue
		}
		k := kind{f.Node, f.What}
		count[k]++
		if count[k] == 1 {
			first = append(first, f)
		}
	}
	for _, f := range first {
		if f.What == api.CheckNode {
			add(silentNodeFinding(f))
			continue
		}
		check := f.What
		if f.Peer != "" {
			check += " to " + f.Peer
		}
		if more := count[kind{f.Node, f.What}] - 1; more > 0 {
			check += fmt.Sprintf(", and %d more", more)
		}
		problem := fmt.Sprintf("a network check failed (%s)", check)
		found := subject(KindNode, f.Node).finding(CodeNetworkFailing, problem,
			"run `orch network check --from "+f.Node+"`").withDetail(f.Text)
		found.part = f.What
		found.suspect = "the network of " + f.Node
		found.failedChecks = count[kind{f.Node, f.What}]
		if f.What == api.CheckLinks {
			found = found.asCauseFor(linksOf(f.Node))
		}
		if f.What == api.CheckDelay && causes.hasCongestedLink(f.Node) {
			found = found.asCause() // its engine answers too late as well
		}
		add(found)
	}
}

// silentNodeFinding is about a node that counts as up, but hasn't answered the request to check its networks. Another
// check would only wait for it again.
func silentNodeFinding(check *api.Finding) Finding {
	f := subject(KindNode, check.Node).finding(CodeNetworkFailing, "its networks weren't checked",
		"orch may hang or be restarting there; if that lasts for a minute, "+restartAdvice).withDetail(check.Text)
	f.part = check.What
	f.suspect = "node " + check.Node
	f.failedChecks = 1
	return f
}

func blockedPortFinding(check *api.Finding) Finding {
	f := subject(KindNode, check.Node).finding(CodePortBlocked, check.Text,
		"once you have changed the firewall, run `orch network check --from "+check.Node+"`")
	f.Severity = Note
	return f
}

// linksOf returns the cause of findings about services whose tasks are cut off on a node. It isn't the node itself,
// because the fault doesn't explain what a node that is down would.
func linksOf(node string) Subject { return Subject{Kind: "links", ID: node} }

// nodeThatCutsOff returns a node on which a task of a service has broken links, or "".
func (ev *Evidence) nodeThatCutsOff(service string) string {
	for _, f := range ev.Network {
		if slices.Contains(f.Services, service) {
			return f.Node
		}
	}
	return ""
}

// isNetworkProblem reports whether a failed check is an outage that the doctor doesn't report in another way.
func isNetworkProblem(f *api.Finding, nodes map[string]*api.Node) bool {
	n := nodes[f.Node]
	switch {
	case n.GetStatus() != api.NodeUp, f.Peer != "" && nodes[f.Peer].GetStatus() != api.NodeUp:
		return false // a node that is down has its own finding
	case f.What == api.CheckClock: // no traffic depends on it
		return false
	case f.What == api.CheckPorts: // a port that the node reports as taken has its own finding
		return len(n.Facts.GetPlane().GetClosed()) == 0
	case f.What == api.CheckNetworks: // a host that reports that it can't have networks gets no task that needs one
		return n.Facts.GetPlane().GetError() == ""
	}
	return true
}
