package clusterapi

import (
	"cmp"
	"context"
	"slices"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"orch/engine/advice"
	"orch/engine/api"
	"orch/engine/schedule"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// findNode returns the node with a name or id.
func findNode(v state.View, name string) (*api.Node, error) {
	if n := cmp.Or(v.Node(name), v.NodeNamed(name)); n != nil {
		return n, nil
	}
	return nil, notFound(v, "node", name)
}

// withJoiningStatus returns a node as operators should see it: one that has never connected is joining, not down.
func withJoiningStatus(n *api.Node) *api.Node {
	if !state.IsJoining(n) {
		return n
	}
	n = proto.CloneOf(phrase.Worded(n)) // or its stored phrase would later replace the reason below
	n.Status, n.StatusReason = api.NodeJoining, "it has not connected yet"
	return n
}

// InspectNode returns a node with its tasks and the status of its engine.
func (s *Server) InspectNode(
	_ context.Context, r *connect.Request[api.InspectNodeRequest],
) (*connect.Response[api.InspectNodeResponse], error) {
	v := s.Store.View()
	n, err := findNode(v, r.Msg.Node)
	if err != nil {
		return nil, err
	}
	out := &api.InspectNodeResponse{Node: withJoiningStatus(n), Tasks: v.TasksOn(n.Id)}
	for _, e := range s.Engines.Engines() {
		if e.NodeId == n.Id {
			out.Engine = e
		}
	}
	return connect.NewResponse(out), nil
}

// Rebalance moves tasks to nodes that fit them better, or lists the moves if it is a dry run.
func (s *Server) Rebalance(
	ctx context.Context, r *connect.Request[api.RebalanceRequest],
) (*connect.Response[api.RebalanceResponse], error) {
	v := s.Store.View()
	if name := r.Msg.Stack; name != "" && v.Stack(name) == nil {
		return nil, notFound(v, "stack", name)
	}
	out, changes := &api.RebalanceResponse{}, &api.Changes{}
	out.Moves, out.Skipped = schedule.Rebalance(v, r.Msg.Stack, time.Now())
	for _, m := range out.Moves {
		changes.Change = append(changes.Change, &api.TaskChange{Id: m.TaskId, MovePhrase: m.ReasonPhrase})
	}
	if r.Msg.DryRun || len(out.Moves) == 0 {
		return connect.NewResponse(out), nil
	}
	_, err := s.propose(ctx, &api.Command{Kind: &api.Command_Changes{Changes: changes}})
	return respond(out, err)
}

// ListNodes returns all nodes.
func (s *Server) ListNodes(
	_ context.Context, r *connect.Request[api.ListNodesRequest],
) (*connect.Response[api.ListNodesResponse], error) {
	v := s.Store.View()
	leader, _ := s.Store.Leader()
	nodes := slices.Clone(v.Nodes())
	for i := range nodes {
		nodes[i] = withJoiningStatus(nodes[i])
	}
	out := &api.ListNodesResponse{Nodes: nodes, Leader: leader, Unfit: s.Engines.Unfit()}
	// Without rows of volumes, nothing can be tried, and clients go on as with an older engine.
	if r.Msg.Advice && v.Cluster().GetVolumesRecorded() {
		out.Advice = adviceForNodes(v, nodes)
	}
	return connect.NewResponse(out), nil
}

// adviceForNodes returns an entry for each node that is down or drained, by id. It may have no steps.
func adviceForNodes(v state.View, nodes []*api.Node) map[string]*api.Advice {
	trial := advice.On(v, time.Now())
	all := map[string]*api.Advice{}
	for _, n := range nodes {
		if n.Status == api.NodeDown || n.Availability == api.NodeDrain {
			all[n.Id] = &api.Advice{Steps: trial.ForNode(n)}
		}
	}
	return all
}
