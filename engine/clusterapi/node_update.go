package clusterapi

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/membership/enroll"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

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
	audit.Describe(ctx, &api.AuditEntry{About: "node " + n.Name, Detail: describeNodeChange(set)})
	if _, err := s.propose(ctx, &api.Command{Kind: &api.Command_SetNode{SetNode: set}}); err != nil {
		return nil, err
	}
	return connect.NewResponse(&api.UpdateNodeResponse{Node: s.Store.View().Node(n.Id)}), nil
}

// describeNodeChange returns the availability, role, public address and labels that a command gives to a node.
func describeNodeChange(set *api.SetNode) string {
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
	case role == ca.Agent:
		return s.mayDemote(ctx, n)
	}
	return mayPromote(n)
}

// mayDemote returns an error if the other engines need a node for their quorum, or for its images.
// If the node leads, it hands over first.
func (s *Server) mayDemote(ctx context.Context, n *api.Node) error {
	err := s.Engines.PrepareToLeave(n.Id)
	if err == nil {
		err = s.Images.CheckCopiesElsewhere(ctx, n.Id)
	}
	if err != nil {
		return fmt.Errorf("node %q can't be demoted: %w", n.Name, err)
	}
	return nil
}

func mayPromote(n *api.Node) error {
	switch {
	case n.EngineAddress == "":
		return fmt.Errorf("node %q can't become an engine: it has no address where the others would reach it; "+
			"run `orch cluster leave` there, and join again", n.Name)
	case state.IsJoining(n):
		return fmt.Errorf("node %q can't become an engine: %s; try again once it is up",
			n.Name, phrase.Worded(withJoiningStatus(n)).StatusReason)
	case n.Status != api.NodeUp:
		return fmt.Errorf("node %q can't become an engine: it is %s", n.Name, n.Status)
	}
	return nil
}

// CreateToken creates a join token.
func (s *Server) CreateToken(
	ctx context.Context, r *connect.Request[api.CreateTokenRequest],
) (*connect.Response[api.CreateTokenResponse], error) {
	audit.Describe(ctx, &api.AuditEntry{Detail: roleName(r.Msg.Role)})
	return respond(s.Enroll.Token(ctx, r.Msg, ca.From(ctx).ID))
}

// Admit makes a host a node without a join token. Unlike UpdateNode, it only accepts the roles "engine" and "agent".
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

// roleName is api.RoleName, but "" for no role.
func roleName(role string) string {
	if role == "" {
		return ""
	}
	return api.RoleName(role)
}
