package clusterapi

import (
	"cmp"
	"context"
	"errors"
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
	"orch/engine/security/access"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume"
)

// node returns the node with a name or id.
func node(v state.View, name string) (*api.Node, error) {
	if n := cmp.Or(v.Node(name), v.NodeNamed(name)); n != nil {
		return n, nil
	}
	return nil, notFound(v, "node", name)
}

// joining returns a node as operators should see it: one that has never connected is joining, not
// down.
func joining(n *api.Node) *api.Node {
	if n.Status != api.NodeDown || n.Facts != nil {
		return n
	}
	n = proto.CloneOf(phrase.Worded(n))
	n.Status, n.StatusReason = api.NodeJoining, "it has not connected yet"
	return n
}

// InspectNode returns a node with its tasks and the status of its engine.
func (s *Server) InspectNode(
	_ context.Context, r *connect.Request[api.InspectNodeRequest],
) (*connect.Response[api.InspectNodeResponse], error) {
	v := s.Store.View()
	n, err := node(v, r.Msg.Node)
	if err != nil {
		return nil, err
	}
	out := &api.InspectNodeResponse{Node: joining(n), Tasks: v.TasksOn(n.Id)}
	for _, e := range s.Engines.Engines() {
		if e.NodeId == n.Id {
			out.Engine = e
		}
	}
	return connect.NewResponse(out), nil
}

// UpdateNode changes a node's availability, role, labels or host key.
func (s *Server) UpdateNode(
	ctx context.Context, r *connect.Request[api.UpdateNodeRequest],
) (*connect.Response[api.UpdateNodeResponse], error) {
	m := r.Msg
	n, err := node(s.Store.View(), m.Node)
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

// invalid returns an error with the code InvalidArgument.
func invalid(format string, args ...any) error {
	return connect.NewError(connect.CodeInvalidArgument, fmt.Errorf(format, args...))
}

// blocked returns the error for a request that the cluster's present state doesn't allow.
func blocked(format string, args ...any) error {
	return connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf(format, args...))
}

// mayBecome returns an error if a node can't have a role.
func (s *Server) mayBecome(ctx context.Context, n *api.Node, role ca.Role) error {
	switch {
	case role == "" || n.Role == string(role):
		return nil
	case role == ca.Agent:
		if err := s.Engines.MayLeave(n.Id); err != nil {
			return fmt.Errorf("node %q can't be demoted: %w", n.Name, err)
		}
		if err := s.Images.MayLeave(ctx, n.Id); err != nil {
			return fmt.Errorf("node %q can't be demoted: %w", n.Name, err)
		}
	case n.EngineAddress == "":
		return fmt.Errorf("node %q can't become an engine: it has no address where the others would reach it; "+
			"run `orch cluster leave` there, and join again", n.Name)
	case joining(n) != n:
		return fmt.Errorf("node %q can't become an engine: %s; try again once it is up",
			n.Name, phrase.Worded(joining(n)).StatusReason)
	case n.Status != api.NodeUp:
		return fmt.Errorf("node %q can't become an engine: it is %s", n.Name, n.Status)
	}
	return nil
}

// DeleteNode removes a node from the cluster. For one that was removed before, it can still abandon
// the volumes there.
func (s *Server) DeleteNode(
	ctx context.Context, r *connect.Request[api.DeleteNodeRequest],
) (*connect.Response[api.DeleteNodeResponse], error) {
	v := s.Store.View()
	n, err := node(v, r.Msg.Node)
	id := cmp.Or(n.GetId(), removed(v, r.Msg.Node))
	if r.Msg.AbandonVolumes && !r.Msg.Force {
		if err := volume.CheckReplicasOn(v, id, time.Now()); err != nil {
			return nil, connect.NewError(connect.CodeFailedPrecondition, err)
		}
	}
	if err != nil && id != "" && r.Msg.AbandonVolumes {
		return s.removeNode(ctx, &api.RemoveNode{Id: id, AbandonVolumes: true})
	}
	if err != nil {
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
	if id := sleeperOn(v, n); id != "" {
		return blocked("service %s is asleep, and can only wake on node %q: let another node fit it, and run "+
			"`orch node drain %[2]s --volumes --wait`; --force removes the node anyway", id, n.Name)
	}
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

// removed returns the id of a removed node, by name or id, or "".
func removed(v state.View, name string) string {
	for _, gone := range slices.Backward(v.Cluster().GetRemoved()) {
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
	if n := s.Store.View().Node(m.NodeId); n != nil {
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

var errNoOperator = errors.New("only operators have an operator's certificate")

// AddOperator adds an operator and returns credentials for the operator's key.
func (s *Server) AddOperator(
	ctx context.Context, r *connect.Request[api.AddOperatorRequest],
) (*connect.Response[api.OperatorCredentials], error) {
	m := r.Msg
	o, err := operatorRow(m, ca.From(ctx).ID)
	if err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	if old := s.Store.View().Operator(m.Name); old != nil && old.KeyDigest != o.KeyDigest {
		return nil, connect.NewError(connect.CodeAlreadyExists,
			fmt.Errorf("operator %q already exists, with another key: `orch operator rm` it first", m.Name))
	}
	audit.Describe(ctx, &api.AuditEntry{Detail: describeRights(o)})
	if _, err := s.propose(ctx, &api.Command{Kind: &api.Command_PutOperator{PutOperator: o}}); err != nil {
		return nil, err
	}
	life := ca.OperatorLife
	if m.Valid != nil {
		life = m.Valid.AsDuration()
	}
	return s.credentials(o, m.Csr, life)
}

// describeRights returns an operator's role, and the stacks that it is limited to.
func describeRights(o *api.Operator) string {
	return strings.Join(append([]string{o.Role}, o.Stacks...), " ")
}

func (s *Server) credentials(
	o *api.Operator, csr []byte, life time.Duration,
) (*connect.Response[api.OperatorCredentials], error) {
	if life <= 0 {
		return nil, invalid("a certificate can't be valid for %s", life)
	}
	return respond(s.Enroll.Operator(o, csr, ca.Subject{Life: life}))
}

func operatorRow(m *api.AddOperatorRequest, by string) (*api.Operator, error) {
	_, digest, err := ca.ParseRequest(m.Csr)
	switch {
	case err != nil:
		return nil, err
	case m.Name == "":
		return nil, errors.New("an operator needs a name")
	}
	if err := access.CheckRole(m.Role, m.Stacks); err != nil {
		return nil, err
	}
	return &api.Operator{
		Name: m.Name, Role: m.Role, KeyDigest: digest, CreatedAt: now(), CreatedBy: by, Stacks: m.Stacks,
	}, nil
}

// ListOperators returns all operators.
func (s *Server) ListOperators(
	context.Context, *connect.Request[api.ListOperatorsRequest],
) (*connect.Response[api.ListOperatorsResponse], error) {
	return connect.NewResponse(&api.ListOperatorsResponse{Operators: s.Store.View().Operators()}), nil
}

// DeleteOperator revokes an operator's access immediately.
func (s *Server) DeleteOperator(
	ctx context.Context, r *connect.Request[api.DeleteOperatorRequest],
) (*connect.Response[api.DeleteOperatorResponse], error) {
	if v := s.Store.View(); v.Operator(r.Msg.Name) == nil {
		return nil, notFound(v, "operator", r.Msg.Name)
	}
	_, err := s.propose(ctx, &api.Command{
		Kind: &api.Command_RemoveOperator{RemoveOperator: &api.RemoveOperator{Name: r.Msg.Name}},
	})
	return respond(&api.DeleteOperatorResponse{}, err)
}

// RenewOperator returns a new certificate for the calling operator's key.
func (s *Server) RenewOperator(
	ctx context.Context, r *connect.Request[api.RenewOperatorRequest],
) (*connect.Response[api.OperatorCredentials], error) {
	who := ca.From(ctx)
	o := s.Store.View().Operator(who.ID)
	if who.Local || o == nil {
		return nil, connect.NewError(connect.CodeFailedPrecondition, errNoOperator)
	}
	if o.Login != "" {
		return nil, blocked("an operator who logged in through a provider must log in again")
	}
	_, digest, err := ca.ParseRequest(r.Msg.Csr)
	if err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	if digest != o.KeyDigest {
		return nil, connect.NewError(connect.CodePermissionDenied, fmt.Errorf(
			"operator %q has a different key", o.Name))
	}
	return s.credentials(o, r.Msg.Csr, ca.OperatorLife)
}
