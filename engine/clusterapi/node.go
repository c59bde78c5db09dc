package clusterapi

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/membership/enroll"
	"orch/engine/schedule"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume"
)

// findNode returns the node with a name or id.
func findNode(v state.View, name string) (*api.Node, error) {
	if n := cmp.Or(v.Node(name), v.NodeNamed(name)); n != nil {
		return n, nil
	}
	return nil, notFound(v, "node", name)
}

// isJoining reports whether a node has never connected. The state has such a node as down.
func isJoining(n *api.Node) bool { return n.Status == api.NodeDown && n.Facts == nil }

// withJoiningStatus returns a node as operators should see it: one that has never connected is joining, not down.
func withJoiningStatus(n *api.Node) *api.Node {
	if !isJoining(n) {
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

// UpdateNode changes a node's availability, role, labels or host key. What the request leaves empty stays as it is. The
// role that operators call worker is RoleAgent in the code.
func (s *Server) UpdateNode(
	ctx context.Context, r *connect.Request[api.UpdateNodeRequest],
) (*connect.Response[api.UpdateNodeResponse], error) {
	m := r.Msg
	n, err := findNode(s.Store.View(), m.Node)
	if err != nil {
		return nil, err
	}
	availabilities := []string{"", api.NodeActive, api.NodePause, api.NodeDrain}
	switch {
	case !slices.Contains(availabilities, m.Availability):
		return nil, invalid("a node is active, paused or drained, not %q", m.Availability)
	case m.DrainStops && m.Availability != api.NodeDrain:
		return nil, invalid("only a drain can stop the tasks of a node")
	case m.Role != "" && api.ParseRole(m.Role) == "":
		return nil, invalid("a node's role is engine or worker, not %q", m.Role)
	}
	if _, err := api.ParsePublicAddress(m.PublicAddress.Text()); err != nil {
		return nil, invalid("%w", err)
	}
	role := api.ParseRole(m.Role)
	// This may be a demotion. Engines leave one at a time, so that each check of the quorum sees the others.
	if role == api.RoleAgent {
		s.Enroll.Departing.Lock()
		defer s.Enroll.Departing.Unlock()
	}
	if err := s.mayBecome(ctx, n, ca.Role(role)); err != nil {
		return nil, enroll.Refusal(err)
	}
	set := &api.SetNode{Id: n.Id, Availability: m.Availability, Role: role, Labels: m.Labels, HostKey: m.HostKey}
	set.DrainStops, set.PublicAddress = m.DrainStops, m.PublicAddress
	audit.Describe(ctx, &api.AuditEntry{About: "node " + n.Name, Detail: describeChange(set)})
	if _, err := s.propose(ctx, &api.Command{Kind: &api.Command_SetNode{SetNode: set}}); err != nil {
		return nil, err
	}
	return connect.NewResponse(&api.UpdateNodeResponse{Node: s.Store.View().Node(n.Id)}), nil
}

// describeChange returns the availability, role, public address and labels that a command gives to a node.
func describeChange(set *api.SetNode) string {
	words := strings.Fields(set.Availability + " " + roleName(set.Role))
	if set.DrainStops {
		words = append(words, "--stop")
	}
	if set.PublicAddress != nil {
		words = append(words, "public address", set.PublicAddress.Text())
	}
	for _, name := range slices.Sorted(maps.Keys(set.Labels)) {
		words = append(words, name+"="+set.Labels[name])
	}
	return strings.Join(words, " ")
}

// mayBecome returns an error if a node can't have a role.
func (s *Server) mayBecome(ctx context.Context, n *api.Node, role ca.Role) error {
	switch {
	case role == "" || n.Role == string(role):
		return nil
	case role == ca.Agent: // a demotion; the cases below are promotions
		if err := s.Engines.MayLeave(n.Id); err != nil {
			return fmt.Errorf("node %q can't be demoted: %w", n.Name, err)
		}
		if err := s.Images.MayLeave(ctx, n.Id); err != nil {
			return fmt.Errorf("node %q can't be demoted: %w", n.Name, err)
		}
	case n.EngineAddress == "":
		return fmt.Errorf("node %q can't become an engine: it has no address where the others would reach it; "+
			"run `orch cluster leave` there, and join again", n.Name)
	case isJoining(n):
		return fmt.Errorf("node %q can't become an engine: %s; try again once it is up",
			n.Name, phrase.Worded(withJoiningStatus(n)).StatusReason)
	case n.Status != api.NodeUp:
		return fmt.Errorf("node %q can't become an engine: it is %s", n.Name, n.Status)
	}
	return nil
}

// DeleteNode removes a node from the cluster. For one that was removed before, it can still abandon the volumes there.
//
// --abandon-volumes accepts the loss of the node's data. --force accepts that its tasks stop at once, and that a
// service loses a replica that it can't spare. Neither flag overrides the check of the quorum.
func (s *Server) DeleteNode(
	ctx context.Context, r *connect.Request[api.DeleteNodeRequest],
) (*connect.Response[api.DeleteNodeResponse], error) {
	v := s.Store.View()
	n, err := findNode(v, r.Msg.Node)
	if err != nil {
		id := removedNodeID(v, r.Msg.Node)
		if id == "" || !r.Msg.AbandonVolumes {
			return nil, err
		}
		// The node was removed before, and only its volumes are left.
		if err := mayAbandonReplicas(v, id, r.Msg); err != nil {
			return nil, err
		}
		return s.removeNode(ctx, &api.RemoveNode{Id: id, AbandonVolumes: true})
	}
	if err := mayAbandonReplicas(v, n.Id, r.Msg); err != nil {
		return nil, err
	}
	if err := enroll.HoldsVolumes(v, n.Id); err != nil && !r.Msg.AbandonVolumes {
		return nil, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	if n.Status == api.NodeUp && !r.Msg.Force {
		if err := s.mayRetire(v, n); err != nil {
			return nil, err
		}
	}
	// Unlike a demotion, this doesn't check that other engines have the node's images: it also has to work for a host
	// that is gone or can't be trusted.
	if n.Role == string(ca.Engine) {
		s.Enroll.Departing.Lock()
		defer s.Enroll.Departing.Unlock()
		if err := s.Engines.MayLeave(n.Id); err != nil {
			return nil, enroll.Refusal(fmt.Errorf("node %q can't be removed: %w", n.Name, err))
		}
	}
	audit.Describe(ctx, &api.AuditEntry{About: "node " + n.Name})
	return s.removeNode(ctx, &api.RemoveNode{Id: n.Id, AbandonVolumes: r.Msg.AbandonVolumes})
}

// mayAbandonReplicas returns an error if a request abandons a replica on a node that shouldn't start empty now. A
// replica is a volume that its service can fill again from its peers.
func mayAbandonReplicas(v state.View, nodeID string, r *api.DeleteNodeRequest) error {
	if !r.AbandonVolumes || r.Force {
		return nil
	}
	if err := volume.CheckReplicasOn(v, nodeID, time.Now()); err != nil {
		return connect.NewError(connect.CodeFailedPrecondition, err)
	}
	return nil
}

// mayRetire returns an error unless a node that is up can be removed without stopping a task or losing a vote.
func (s *Server) mayRetire(v state.View, n *api.Node) error {
	if n.Availability != api.NodeDrain || slices.ContainsFunc(v.TasksOn(n.Id), state.Live) {
		problem := "is up and not drained"
		if n.Availability == api.NodeDrain {
			problem = "is being drained, but still has tasks"
		}
		return blocked("node %q %s: run `orch node drain %[1]s --volumes --wait` first; --force removes it "+
			"immediately and stops its tasks", n.Name, problem)
	}
	if id := sleepingServiceOn(v, n); id != "" {
		return blocked("service %s is asleep, and can only wake on node %q: let another node fit it, and run "+
			"`orch node drain %[2]s --volumes --wait`; --force removes the node anyway", id, n.Name)
	}
	// A node that was just demoted may still be among raft's members.
	isItsEngine := func(e *api.EngineStatus) bool { return e.NodeId == n.Id }
	if n.Role == api.RoleEngine || slices.ContainsFunc(s.Engines.Engines(), isItsEngine) {
		// A removed host stops at once, but the other engines may need its vote to go on without it.
		err := connect.NewError(connect.CodeFailedPrecondition,
			fmt.Errorf("node %q is an engine: run `orch node demote %[1]s` first", n.Name))
		err.Meta().Set(api.ReasonHeader, api.ReasonDemote)
		return err
	}
	return nil
}

func (s *Server) removeNode(ctx context.Context, r *api.RemoveNode) (*connect.Response[api.DeleteNodeResponse], error) {
	_, err := s.propose(ctx, &api.Command{Kind: &api.Command_RemoveNode{RemoveNode: r}})
	return respond(&api.DeleteNodeResponse{}, err)
}

// removedNodeID returns the id of a removed node, by name or id, or "".
func removedNodeID(v state.View, name string) string {
	for _, gone := range slices.Backward(v.Cluster().GetRemoved()) { // newest first, as a name can be used again
		if gone.Id == name || gone.Name == name {
			return gone.Id
		}
	}
	return ""
}

// CreateToken creates a join token.
func (s *Server) CreateToken(
	ctx context.Context, r *connect.Request[api.CreateTokenRequest],
) (*connect.Response[api.CreateTokenResponse], error) {
	audit.Describe(ctx, &api.AuditEntry{Detail: roleName(r.Msg.Role)})
	return respond(s.Enroll.Token(ctx, r.Msg, ca.From(ctx).ID))
}

// Admit makes a host a node without a join token.
func (s *Server) Admit(
	ctx context.Context, r *connect.Request[api.AdmitRequest],
) (*connect.Response[api.Membership], error) {
	m := r.Msg
	if n := s.Store.View().Node(m.NodeId); n != nil { // admitting a node again may change its role
		if m.Role == api.RoleAgent { // as in UpdateNode, engines are demoted one at a time
			s.Enroll.Departing.Lock()
			defer s.Enroll.Departing.Unlock()
		}
		if err := s.mayBecome(ctx, n, ca.Role(m.Role)); err != nil {
			return nil, enroll.Refusal(err)
		}
	}
	audit.Describe(ctx, &api.AuditEntry{Detail: roleName(m.Role)})
	return respond(s.Enroll.Admit(ctx, m))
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
	ctx context.Context, _ *connect.Request[api.ListNodesRequest],
) (*connect.Response[api.ListNodesResponse], error) {
	leader, _ := s.Store.Leader()
	nodes := slices.Clone(s.Store.View().Nodes())
	for i := range nodes {
		nodes[i] = withJoiningStatus(nodes[i])
	}
	return connect.NewResponse(&api.ListNodesResponse{Nodes: nodes, Leader: leader, Unfit: s.Engines.Unfit()}), nil
}
