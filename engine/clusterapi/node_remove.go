package clusterapi

import (
	"context"
	"fmt"
	"slices"
	"time"

	"connectrpc.com/connect"

	"orch/engine/advice"
	"orch/engine/api"
	"orch/engine/control"
	"orch/engine/membership/enroll"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/state"
	"orch/engine/volume"
)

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
		if id == "" {
			return nil, err
		}
		if !r.Msg.AbandonVolumes {
			return nil, connect.NewError(connect.CodeNotFound,
				fmt.Errorf("there is no node %q any more: it was already removed", r.Msg.Node))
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
	if err := enroll.CheckNoVolumes(v, n.Id); err != nil && !r.Msg.AbandonVolumes {
		return nil, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	if n.Status == api.NodeUp && !r.Msg.Force {
		if err := s.checkRemovable(v, n); err != nil {
			return nil, err
		}
	}
	// Unlike a demotion, this doesn't check that other engines have the node's images: it also has to work for a host
	// that is gone or can't be trusted.
	if n.Role == string(ca.Engine) {
		s.Enroll.Departing.Lock()
		defer s.Enroll.Departing.Unlock()
		if err := s.Engines.PrepareToLeave(n.Id); err != nil {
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

// checkRemovable returns an error unless a node that is up can be removed without stopping a task or losing a vote.
func (s *Server) checkRemovable(v state.View, n *api.Node) error {
	if n.Availability != api.NodeDrain || slices.ContainsFunc(v.TasksOn(n.Id), state.Live) {
		problem := "is up and not drained"
		if n.Availability == api.NodeDrain {
			problem = "is being drained, but still has tasks"
		}
		drain := advice.On(v, time.Now()).OfferOrExplain(advice.DrainVolumes(n).Waiting(), "has to empty it first")
		return blocked("node %q %s: %s; --force removes it immediately and stops its tasks",
			n.Name, problem, advice.Text(drain))
	}
	if id := sleepingServiceOn(v, n); id != "" {
		return blocked("service %s is asleep, and can only wake on node %q: let another node fit it, then run "+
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

// sleepingServiceOn returns the id of a sleeping service that can only wake on a node, or "".
func sleepingServiceOn(v state.View, n *api.Node) string {
	for _, svc := range v.AutoscaledServices() {
		// With a Problem, it can't wake there either, so the removal takes nothing away.
		if next := control.NextStart(v, svc, time.Now()); next.GetNode() == n.Name && next.Problem == "" {
			return svc.Id
		}
	}
	return ""
}
