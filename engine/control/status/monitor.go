package status

import (
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/span"
)

// portOpenTimeout is how long published ports may take to open once a service is ready, for example
// until another process that uses one has ended.
const portOpenTimeout = 5 * time.Second

// monitor has the last word on a service whose tasks have converged. If one of its published ports stays closed on all
// nodes, it has failed all the same. And if a release is waiting for it, monitor sets until when it has to stay
// converged: for the `monitor` of its update policy, from when the last of its tasks became ready.
func (s *summary) monitor(closed closedPorts) {
	if !s.Converged || s.svc.Spec.Mode == api.ModeJob {
		return
	}
	step := state.Step(s.view.Underway(s.svc.Stack), s.svc.Name)
	isAwaited := step.GetState() == api.StepBegun && step.Action != api.ActionRollout // rollouts monitor themselves
	if !isAwaited && !closed.everywhere {
		return
	}
	readySince := s.allReadySince()
	if readySince.IsZero() {
		return // it is stopped, or wants no task
	}
	until := readySince.Add(s.svc.Spec.Update.GetMonitor().AsDuration())
	if closed.everywhere {
		// A release can add a port without replacing any task.
		portDeadline := span.Later(readySince, s.svc.UpdatedAt.AsTime()).Add(portOpenTimeout)
		if !s.now.Before(portDeadline) {
			s.setFailed(api.ServiceFailing, closed.text)
			s.Warning = "" // summarize has set it to closed.text, which is now the reason
			return
		}
		// The port may still open. A release waits for that through MonitoredUntil; other clients need a pending state.
		if !isAwaited {
			s.setPending(api.ServiceWaiting, closed.text)
			s.Warning = ""
			return
		}
		until = span.Later(until, portDeadline)
	}
	if until.After(s.now) {
		s.MonitoredUntil = timestamppb.New(until)
	}
}

// allReadySince returns when the last of the service's ready tasks became ready, or zero if it has none.
func (s *summary) allReadySince() (since time.Time) {
	for _, t := range s.view.TasksOf(s.svc.Id) {
		if state.Ready(t) {
			since = span.Later(since, state.ReadySince(t, s.now))
		}
	}
	return since
}
