package clusterapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/control/console"
	"orch/engine/security/access"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Tunnel connects an operator with a task. Unlike the other methods, it is served by every engine.
func (s *Server) Tunnel(ctx context.Context, stream *connect.BidiStream[api.TunnelFrame, api.TunnelFrame]) error {
	return s.Tunnels.Operator(ctx, checkedTunnel{stream, s, ca.From(ctx)})
}

// checkedTunnel is an operator's end of a tunnel that fails if it starts with a command beyond the limits.
type checkedTunnel struct {
	*connect.BidiStream[api.TunnelFrame, api.TunnelFrame]
	server *Server
	by     ca.Identity
}

// Receive returns the next frame.
func (t checkedTunnel) Receive() (*api.TunnelFrame, error) {
	m, err := t.BidiStream.Receive()
	if err != nil {
		return nil, err
	}
	return m, t.server.checkExec(t.by, m.GetStart())
}

// checkExec returns an error if Linux would refuse the command of a tunnel. start may be nil.
func (s *Server) checkExec(by ca.Identity, start *api.TunnelStart) error {
	c := cmp.Or(start.GetCommand(), start.GetConsole().GetCommand())
	if c == nil {
		return nil
	}
	v := s.Store.View()
	svc := sleeperOf(v, start.Target)
	task := svc.GetSpec().GetTask()
	if t, _ := runningTask(v, start.Target); t != nil { // the leader reports why there is none
		svc, task = v.Service(t.ServiceId), v.Version(t.ServiceId, t.Version).GetTask()
	}
	if start.GetConsole() != nil {
		svc = v.Service(start.Target)
		declared, _ := console.Declared(v, svc, start.GetConsole().Release) // the leader reports this, too
		task = declared.GetTask()
	}
	if svc == nil || task == nil {
		return nil
	}
	if err := access.MayChange(v, by, svc.Stack); err != nil { // the limits reveal how long the task's secrets are
		return err
	}
	if err := s.drafts().CheckCommand(v, svc, task, c.Argv, c.Env); err != nil {
		return s.draftError(err)
	}
	return nil
}

const (
	// connectedWithin is how long a node may take to connect to a new leader.
	connectedWithin = 5 * time.Second
	// joinWithin is how long a node may take to join a tunnel.
	joinWithin = 12 * time.Second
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
	if err := s.wakeFor(ctx, v, m); err != nil {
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
	if err := mayEnterConsole(ctx, v, t); err != nil {
		return nil, err
	}
	if err := mayEnter(ctx, v, t.ServiceId, v.Version(t.ServiceId, t.Version).GetTask()); err != nil {
		return nil, err
	}
	if v.Service(t.ServiceId).GetSpec().GetAutoscale() != nil {
		s.NoteEntered(t.ServiceId)
	}
	describe := audit.Describe
	if m.Repeats {
		describe = audit.DescribeRepeated
	}
	describe(ctx, &api.AuditEntry{About: "task " + t.Id, Detail: program(m.Purpose)})
	return s.enter(ctx, v, m, t, nil)
}

// enter has the node of a task join a tunnel, and records that as an event. notes are for the operator.
func (s *Server) enter(
	ctx context.Context, v state.View, m *api.OpenTunnelRequest, t *api.Task, notes []string,
) (*connect.Response[api.OpenTunnelResponse], error) {
	stack, service := spec.SplitServiceID(t.ServiceId)
	n := v.Node(t.NodeId)
	if err := s.joinTunnel(ctx, v, m, t.NodeId, "runs "+t.Id, &api.TunnelRequest{TaskId: t.Id}); err != nil {
		return nil, err
	}
	by := ca.From(ctx).ID
	if s.History.Note(m.Repeats, &api.Event{
		Time: now(), Index: v.Index(), Scope: api.ScopeTask, Type: "task.opened", Stack: stack, Service: service,
		Task: t.Id, Node: t.NodeId, Message: by + ": " + m.Purpose,
	}) { // the log outlives the events
		s.Logger.Info("an operator has entered a task", "operator", by, "task", t.Id, "node", n.GetName(),
			"for", m.Purpose)
	}
	runs := v.Version(t.ServiceId, t.Version).GetTask()
	return connect.NewResponse(&api.OpenTunnelResponse{
		Task: &api.TunnelTask{Id: t.Id, Node: n.GetName(), Stdin: runs.GetStdin(), Tty: runs.GetTty(), Notes: notes},
	}), nil
}

// joinTunnel stores the audit entry of a tunnel, and has a node join it for request. which completes "node n1, which".
func (s *Server) joinTunnel(
	ctx context.Context, v state.View, m *api.OpenTunnelRequest, node, which string, request *api.TunnelRequest,
) error {
	request.Id, request.Engine = m.Id, v.Node(m.Engine).GetEngineAddress()
	if request.Engine == "" {
		return invalid("there is no engine %q", m.Engine)
	}
	connected, cancel := context.WithTimeout(ctx, connectedWithin)
	defer cancel()
	if !s.Nodes.Connected(connected, node) {
		return blocked("node %s, which %s, is not connected: `orch node ls`", v.Node(node).GetName(), which)
	}
	if err := s.record(ctx); err != nil {
		return err
	}
	joined, cancel := context.WithTimeout(ctx, joinWithin)
	defer cancel()
	if _, err := s.Nodes.Ask(joined, node, &api.Ask{What: &api.Ask_Tunnel{Tunnel: request}}); err != nil {
		code := connect.CodeFailedPrecondition
		if cancel(); !s.Nodes.Connected(joined, node) { // to this engine, which may not lead any more
			code = connect.CodeUnavailable
		}
		return connect.NewError(code, err)
	}
	return nil
}

// runningTask returns the running task that target names: a task, a slot, or a service, of which it returns the first
// slot's task that serves. Operators also need to get into tasks that aren't ready: one of those is better than none.
func runningTask(v state.View, target string) (*api.Task, error) {
	if err := checkAwake(v, target); err != nil {
		return nil, err
	}
	slot := v.Slot(target)
	var all []*api.Task
	switch {
	case strings.Contains(target, "#"):
		t := v.Task(target)
		if t == nil {
			return nil, notFound(v, "task", target)
		}
		all = []*api.Task{t}
	case slot != nil:
		all = v.TasksOf(slot.ServiceId)
		all = slices.DeleteFunc(slices.Clone(all), func(t *api.Task) bool { return t.SlotId != slot.Id })
	case v.Service(target) != nil:
		all = v.TasksOf(target)
	default:
		return nil, notFound(v, "service", target)
	}
	var best *api.Task
	for _, t := range all {
		if runs(t) && (best == nil || compareTasks(t, best) < 0) {
			best = t
		}
	}
	if best == nil {
		service := target
		if slot != nil {
			service = slot.ServiceId
		}
		if err := draft.CheckStarted(v, service); err != nil {
			return nil, connect.NewError(connect.CodeFailedPrecondition, err)
		}
		if svc := v.Service(service); state.IsPinned(svc) && state.Replicas(svc) == 0 {
			return nil, blocked("service %s is pinned at 0 tasks: `orch service scale %[1]s --auto` unpins it", service)
		}
		return nil, connect.NewError(connect.CodeFailedPrecondition, notRunning(target, all))
	}
	return best, nil
}

// runs reports whether the program of a task runs, healthy or not: one that is starting may have to be examined.
func runs(t *api.Task) bool {
	s := t.Status.GetState()
	return s == api.TaskState_TASK_STATE_STARTING || s == api.TaskState_TASK_STATE_RUNNING
}

// compareTasks orders running tasks: first those that serve, then by slot, then the newest.
func compareTasks(a, b *api.Task) int {
	rank := func(t *api.Task) int {
		switch {
		case t.Unreachable:
			return 3
		case state.Serving(t):
			return 0
		case state.Wanted(t):
			return 1
		}
		return 2
	}
	return cmp.Or(
		cmp.Compare(rank(a), rank(b)), state.CompareSlots(a.SlotId, b.SlotId), cmp.Compare(b.Attempt, a.Attempt))
}

// notRunning returns the error for a target without a running task. It has the state of the newest one.
func notRunning(target string, all []*api.Task) error {
	var newest *api.Task
	for _, t := range all {
		if newest == nil || t.Attempt > newest.Attempt {
			newest = t
		}
	}
	if newest == nil {
		return fmt.Errorf("%s has no tasks: `orch ps --all` lists them", target)
	}
	newest = phrase.Worded(newest)
	why := cmp.Or(api.Failure(newest), newest.Wait.GetReason())
	text := fmt.Sprintf("%s is not running: %s is %s", target, newest.Id, api.StateName(newest.Status.GetState()))
	if newest.Id == target {
		text = fmt.Sprintf("%s is not running: it is %s", target, api.StateName(newest.Status.GetState()))
	}
	if why != "" {
		text += ": " + why
	}
	return errors.New(text)
}

// program returns a command without its arguments, which may contain passwords. The audit keeps them for long.
func program(purpose string) string {
	name, arguments, _ := strings.Cut(purpose, " ")
	if arguments == "" || name == "port" || name == "a" { // "a shell"
		return purpose
	}
	return name + " ..."
}
