package status

import (
	"cmp"
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/internal/prose"
	"orch/internal/span"
)

// stoppedRequestsProblem returns the note that some nodes no longer get the service's requests, or nil. Nodes don't
// report requests that arrive as usual, so it can't say whether the other nodes get any.
func (s *summary) stoppedRequestsProblem() *api.ServiceProblem {
	var nodes []*api.Node
	for _, n := range s.view.NodesWithSymptoms(s.svc.Id) {
		if stop := s.stopOn(n); stop != nil && isUp(n) && !mayHaveBeenDrained(n, stop) {
			nodes = append(nodes, n)
		}
	}
	if len(nodes) == 0 {
		return nil
	}
	// Each node has its own usual rate, so the note describes the one whose requests stopped first.
	slices.SortFunc(nodes, func(a, b *api.Node) int {
		return cmp.Or(s.stopOn(a).Since.AsTime().Compare(s.stopOn(b).Since.AsTime()), cmp.Compare(a.Name, b.Name))
	})
	first := s.stopOn(nodes[0])
	p := &api.ServiceProblem{
		Service: s.svc.Name, Code: api.SymptomRequestsStopped, Note: true, Since: first.Since,
		Text: fmt.Sprintf("requests through %s dropped %s ago, %s",
			nodes[0].Name, span.Coarse(s.now.Sub(first.Since.AsTime())), first.Text),
	}
	var otherNames []string
	for _, n := range nodes[1:] {
		otherNames = append(otherNames, n.Name)
	}
	if len(otherNames) > 0 {
		p.Text += "; they have also dropped through " + prose.FirstFew(otherNames)
	}

	isUnaffected := func(n *api.Node) bool { return isUp(n) && n.Availability != api.NodeDrain && s.stopOn(n) == nil }
	const onHost = "the host's firewall, `ip rule`, and `tcpdump` on the port"
	if slices.ContainsFunc(s.view.Nodes(), isUnaffected) {
		p.Text += "; the other nodes report no such drop"
		p.Advice = "the cause is unknown, and may be deliberate; `orch top " + s.svc.Id + "` shows whether other " +
			"nodes still get requests; check the load balancer or DNS in front of the node, " + onHost
		return p
	}
	if len(nodes) > 1 {
		p.Text += ", so all active nodes are affected"
	}
	p.Advice = "the cause is unknown, and may be deliberate, as when the clients have finished; if they haven't, " +
		"check the load balancer or DNS in front of the cluster, then " + onHost
	return p
}

// stopOn returns a node's symptom that the service's requests have stopped, or nil.
func (s *summary) stopOn(n *api.Node) *api.Symptom {
	for _, symptom := range n.Facts.GetSymptoms() {
		if symptom.Service == s.svc.Id && symptom.Kind == api.SymptomRequestsStopped {
			return symptom
		}
	}
	return nil
}

// mayHaveBeenDrained reports whether a node is drained, or may have been when its requests stopped. An operator who
// drains a node often takes it out of the load balancer too, and puts it back some time after activating it.
func mayHaveBeenDrained(n *api.Node, stop *api.Symptom) bool {
	return n.Availability == api.NodeDrain || n.AvailabilitySince.AsTime().After(stop.Since.AsTime())
}
