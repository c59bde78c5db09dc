package clusterapi

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/control/console"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/spec"
	"orch/engine/state"
)

// openConsole creates the task of a console, and has its node join a tunnel. If that fails, the node gives the task up.
func (s *Server) openConsole(
	ctx context.Context, v state.View, m *api.OpenTunnelRequest,
) (*connect.Response[api.OpenTunnelResponse], error) {
	svc := v.Service(m.Target)
	if svc == nil {
		return nil, notFound(v, "service", m.Target)
	}
	planned, err := s.planConsole(ctx, v, svc, m.Console.Release)
	if err != nil {
		return nil, err
	}
	// While a dependency wakes, this fails, and the operator's engine repeats the whole request. So it has to come
	// before the task is created.
	if err := s.wakeDependencies(ctx, v, svc, briefPurposeOf(m)); err != nil {
		return nil, err
	}
	start := planned.start
	start.Operator = ca.From(ctx).ID
	start.Number = consoleNumber(m.Id, v.Index())
	// Apply creates the real row, which v won't have. This stand-in has the fields that connectToTask needs.
	t := &api.Task{Id: state.ConsoleID(svc.Id, start.Number), ServiceId: svc.Id, NodeId: start.NodeId}
	audit.Describe(ctx, &api.AuditEntry{About: "task " + t.Id, Detail: briefPurposeOf(m)})
	if _, err := s.propose(ctx, &api.Command{Kind: &api.Command_StartConsole{StartConsole: start}}); err != nil {
		return nil, err
	}
	return s.connectToTask(ctx, v, m, t, planned.notes)
}

// defaultRelease is the release of a console for which the operator has selected none.
const defaultRelease = 0

// plannedConsole is a console that the caller may start.
type plannedConsole struct {
	start *api.StartConsole // without its operator and number
	notes []string          // for the operator
}

// planConsole chooses the spec and the node of a console, and checks the caller's rights. It changes nothing.
func (s *Server) planConsole(
	ctx context.Context, v state.View, svc *api.Service, release uint64,
) (*plannedConsole, error) {
	refuse := func(why error) error {
		return blocked("cannot open a console of %s: %w", svc.Id, why)
	}
	if err := s.mayChange(ctx, svc.Stack); err != nil {
		return nil, err
	}
	if err := draft.CheckStarted(v, svc.Id); err != nil {
		return nil, refuse(err)
	}

	// The caller needs the same grants as for entering an ordinary task with the selected spec.
	declared, err := console.Declared(v, svc, release)
	if err != nil {
		return nil, refuse(err)
	}
	if err := mayEnter(ctx, v, svc.Id, declared.Task); err != nil {
		return nil, err
	}

	// Open derives the console's task from that spec. As a new task, it may need further grants.
	start, notes, err := console.Open(v, svc, declared)
	if err != nil {
		return nil, refuse(err)
	}
	if err := mayStartConsole(ctx, v, svc, release, start.Task); err != nil {
		return nil, err
	}

	// By default, a console has the last spec that has worked. Say so if a newer one has failed or is being rolled out.
	newest := v.Stack(svc.Stack).Release
	other := spec.Find(v.Release(svc.Stack, newest).GetSpec().GetServices(), svc.Name)
	if release == defaultRelease && other != nil && spec.Version(other.Task) != spec.Version(declared.Task) {
		notes = append(notes, fmt.Sprintf("this is not the newest version of %s: --release %d selects that one",
			svc.Id, newest))
	}
	return &plannedConsole{start: start, notes: notes}, nil
}

// consoleNumber returns a number of six digits that is unlikely to be in use.
func consoleNumber(tunnelID string, index uint64) uint64 {
	hash := crc32.ChecksumIEEE(fmt.Append(nil, tunnelID, index))
	return 100_000 + uint64(hash)%900_000
}

// suggestConsole suggests `orch console` in the error for a tunnel whose target has no running task.
func suggestConsole(v state.View, m *api.OpenTunnelRequest, err error) error {
	if m.Repeats {
		return err // the tunnel is for a port, where a shell is no help
	}
	id, _, _ := strings.Cut(m.Target, ".")
	svc := v.Service(id)
	if svc == nil || svc.Removed || v.Stack(svc.Stack).GetStopped() {
		return err // a console would be refused, too
	}
	refusal, ok := errors.AsType[*connect.Error](err)
	if !ok || refusal.Code() != connect.CodeFailedPrecondition {
		return err
	}
	return connect.NewError(refusal.Code(),
		fmt.Errorf("%s; `orch console %s` opens a shell in a new task", refusal.Message(), id))
}
