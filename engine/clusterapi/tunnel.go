package clusterapi

import (
	"context"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/security/access"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/spec"
	"orch/engine/state"
)

// A tunnel carries `orch exec`, a forwarded port or the like between an operator and a node:
//  1. The operator calls Tunnel on any engine.
//  2. That engine calls OpenTunnel on the leader, in the operator's name. The leader chooses the task, checks the
//     operator's rights, and tells the task's node to join.
//  3. The node connects to the first engine, which passes the frames on (package dispatch/tunnel).
//
// The leader only gets a description of a command, so the command's size is checked in step 1.

// Tunnel connects an operator with a task. Unlike the other methods, it is served by every engine.
func (s *Server) Tunnel(ctx context.Context, stream *connect.BidiStream[api.TunnelFrame, api.TunnelFrame]) error {
	return s.Tunnels.Operator(ctx, checkedTunnel{stream, s, ca.From(ctx)})
}

const (
	// connectTimeout is how long a node may take to connect to a new leader.
	connectTimeout = 5 * time.Second
	// joinTimeout is how long a node may take to join a tunnel.
	joinTimeout = 12 * time.Second
)

// OpenTunnel has the node of a task or a volume join a tunnel at an engine.
func (s *Server) OpenTunnel(
	ctx context.Context, r *connect.Request[api.OpenTunnelRequest],
) (*connect.Response[api.OpenTunnelResponse], error) {
	v, m := s.Store.View(), r.Msg
	if m.Archive != nil {
		return s.openArchive(ctx, v, m)
	}
	if m.Console != nil {
		return s.openConsole(ctx, v, m)
	}
	return s.openTask(ctx, v, m)
}

// openTask has the node of a running task join a tunnel.
func (s *Server) openTask(
	ctx context.Context, v state.View, m *api.OpenTunnelRequest,
) (*connect.Response[api.OpenTunnelResponse], error) {
	// While a sleeping service wakes, this fails, and the operator's engine repeats the request. wakeFor checks the
	// operator's rights itself.
	if err := s.wakeFor(ctx, v, m.Target, briefPurposeOf(m)); err != nil {
		return nil, err
	}
	t, err := runningTask(v, m.Target)
	if err != nil {
		return nil, suggestConsole(v, m, err)
	}
	stack, _ := spec.SplitServiceID(t.ServiceId)
	if err := access.MayChange(v, ca.From(ctx), stack); err != nil {
		return nil, err
	}
	// An operator who is limited to stacks may enter neither another's console nor a task that exceeds their grants.
	if err := mayEnterConsole(ctx, v, t); err != nil {
		return nil, err
	}
	if err := mayEnter(ctx, v, t.ServiceId, v.Version(t.ServiceId, t.Version).GetTask()); err != nil {
		return nil, err
	}
	if v.Service(t.ServiceId).GetSpec().GetAutoscale() != nil {
		s.NoteTunnel(t.ServiceId) // keeps it from falling asleep
	}
	describe := audit.Describe
	if m.Repeats { // each connection to a forwarded port is a tunnel
		describe = audit.DescribeRepeated
	}
	describe(ctx, &api.AuditEntry{About: "task " + t.Id, Detail: briefPurposeOf(m)})
	return s.connectToTask(ctx, v, m, t, nil)
}

// connectToTask has the node of a task join a tunnel, and records that as an event. notes are for the operator.
func (s *Server) connectToTask(
	ctx context.Context, v state.View, m *api.OpenTunnelRequest, t *api.Task, notes []string,
) (*connect.Response[api.OpenTunnelResponse], error) {
	stack, service := spec.SplitServiceID(t.ServiceId)
	n := v.Node(t.NodeId)
	if err := s.joinTunnel(ctx, v, m, tunnelEnd{nodeID: t.NodeId, does: "runs " + t.Id, taskID: t.Id}); err != nil {
		return nil, err
	}
	by := ca.From(ctx).ID
	isNewEvent := s.History.Note(m.Repeats, &api.Event{
		Time: now(), Index: v.Index(), Scope: api.ScopeTask, Type: "task.opened", Stack: stack, Service: service,
		Task: t.Id, Node: t.NodeId, Message: by + ": " + briefPurposeOf(m),
	})
	if isNewEvent { // events are only in memory, and the engine's log outlives them
		s.Logger.Info("an operator has entered a task", "operator", by, "task", t.Id, "node", n.GetName(),
			"for", briefPurposeOf(m))
	}
	task := v.Version(t.ServiceId, t.Version).GetTask() // nil for a new console, which v doesn't have yet
	return connect.NewResponse(&api.OpenTunnelResponse{
		Task: &api.TunnelTask{Id: t.Id, Node: n.GetName(), Stdin: task.GetStdin(), Tty: task.GetTty(), Notes: notes},
	}), nil
}

// tunnelEnd is where a tunnel leads: to either a task or a volume on a node.
type tunnelEnd struct {
	nodeID string
	does   string // completes "node n1, which ..." in errors
	taskID string
	volume *api.TunnelVolume
}

// joinTunnel stores the audit entry of a tunnel, and has a node join it.
func (s *Server) joinTunnel(ctx context.Context, v state.View, m *api.OpenTunnelRequest, end tunnelEnd) error {
	node := end.nodeID
	request := &api.TunnelRequest{
		Id: m.Id, Engine: v.Node(m.Engine).GetEngineAddress(), TaskId: end.taskID, Volume: end.volume,
	}
	if request.Engine == "" {
		return invalid("there is no engine %q", m.Engine)
	}
	if !connectsWithin(ctx, s.Nodes, node, connectTimeout) {
		return blocked("node %s, which %s, is not connected: `orch node ls`", v.Node(node).GetName(), end.does)
	}
	if err := s.storeAuditEntry(ctx); err != nil {
		return err
	}
	joined, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	if _, err := s.Nodes.Ask(joined, node, &api.Ask{What: &api.Ask_Tunnel{Tunnel: request}}); err != nil {
		code := connect.CodeFailedPrecondition
		// If the node has left, this engine may no longer lead. This code makes the operator's engine try again.
		if !isConnected(s.Nodes, node) {
			code = connect.CodeUnavailable
		}
		return connect.NewError(code, err)
	}
	return nil
}
