package clusterapi

import (
	"cmp"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/control/console"
	"orch/engine/security/access"
	"orch/engine/security/ca"
	"orch/engine/state"
)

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

// checkExec returns an error if Linux would refuse the command of a tunnel as too long. start is nil for all frames
// but the first.
func (s *Server) checkExec(by ca.Identity, start *api.TunnelStart) error {
	c := cmp.Or(start.GetCommand(), start.GetConsole().GetCommand())
	if c == nil {
		return nil
	}
	v := s.Store.View()
	svc, task := execTarget(v, start)
	if svc == nil || task == nil {
		return nil // the leader reports why there is no task
	}
	if err := access.MayChange(v, by, svc.Stack); err != nil { // the limits reveal how long the task's secrets are
		return err
	}
	if err := s.drafts().CheckCommand(v, svc, task, c.Argv, c.Env); err != nil {
		return s.draftError(err)
	}
	return nil
}

// execTarget returns the service and the spec of the task in which a tunnel's command would run. Either may be nil.
func execTarget(v state.View, start *api.TunnelStart) (*api.Service, *api.TaskSpec) {
	if c := start.GetConsole(); c != nil {
		svc := v.Service(start.Target)
		declared, _ := console.Declared(v, svc, c.Release) // the leader reports this error
		return svc, declared.GetTask()
	}
	if t, _ := runningTask(v, start.Target); t != nil {
		return v.Service(t.ServiceId), v.Version(t.ServiceId, t.Version).GetTask()
	}
	svc := wakeableService(v, start.Target) // no task runs, but the tunnel may wake one
	return svc, svc.GetSpec().GetTask()
}
