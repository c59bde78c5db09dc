package doctor

import (
	"context"
	"fmt"
	"slices"

	"connectrpc.com/connect"
	"golang.org/x/sync/errgroup"

	"orch/cmd/internal/clients"
	"orch/engine/api"
)

// Each node that checks connects to all others, so in a cluster of more than maxCheckedNodes only sampleSize do.
const (
	maxCheckedNodes = 100
	sampleSize      = 10
)

// sample returns the names of the nodes that check their networks, or nil for all of them.
func sample(nodes []*api.Node) (names []string) {
	up := slices.DeleteFunc(slices.Clone(nodes), func(n *api.Node) bool { return n.Status != api.NodeUp })
	if len(up) <= maxCheckedNodes {
		return nil
	}
	for i := range sampleSize {
		names = append(names, up[i*len(up)/sampleSize].Name)
	}
	return names
}

// checkNetworks returns the findings of `orch network check` that aren't ok, from some nodes or, without any, from all.
func checkNetworks(ctx context.Context, client clients.Cluster, from []string) ([]*api.Finding, error) {
	if len(from) == 0 {
		from = []string{""}
	}
	found := make([][]*api.Finding, len(from))
	var work errgroup.Group
	for i, node := range from {
		work.Go(func() error {
			r, err := client.CheckNetworks(ctx, connect.NewRequest(&api.CheckNetworksRequest{From: node}))
			if err == nil {
				found[i] = slices.DeleteFunc(r.Msg.Findings, (*api.Finding).GetOk)
			}
			return err
		})
	}
	err := work.Wait()
	return slices.Concat(found...), err
}

// networks adds one problem for each node and kind of check that failed there.
func (p *clusterStatus) networks(add func(Finding)) {
	if p.networkError != nil {
		add(subject(KindCluster, "").finding(CodeNetworkUnchecked,
			"its networks could not be checked: "+p.networkError.Error(), "run `orch network check`"))
	}
	nodes := map[string]*api.Node{}
	for _, n := range p.nodes {
		nodes[n.Name] = n
	}
	type kind struct{ node, what string }
	var first []*api.Finding
	count := map[kind]int{}
	for _, f := range p.network {
		if !isNetworkProblem(f, nodes) {
			continue
		}
		k := kind{f.Node, f.What}
		if count[k]++; count[k] == 1 {
			first = append(first, f)
		}
	}
	for _, f := range first {
		check := f.What
		if f.Peer != "" {
			check += " to " + f.Peer
		}
		if more := count[kind{f.Node, f.What}] - 1; more > 0 {
			check += fmt.Sprintf(", and %d more", more)
		}
		problem := fmt.Sprintf("a network check failed (%s): %s", check, f.Text)
		add(subject(KindNode, f.Node).finding(CodeNetworkFailing, problem,
			"run `orch network check --from "+f.Node+"`"))
	}
}

// isNetworkProblem reports whether a failed check is an outage that the doctor doesn't report in another way.
func isNetworkProblem(f *api.Finding, nodes map[string]*api.Node) bool {
	n := nodes[f.Node]
	switch {
	case n.GetStatus() != api.NodeUp, f.Peer != "" && nodes[f.Peer].GetStatus() != api.NodeUp:
		return false
	case f.What == api.CheckClock: // no traffic depends on it
		return false
	case f.What == api.CheckPorts:
		return len(n.Facts.GetPlane().GetClosed()) == 0
	case f.What == api.CheckNetworks: // a host may do without them, and then gets no task that needs them
		return n.Facts.GetPlane().GetError() == ""
	}
	return true
}
