package status

import (
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
)

// portsOpenWithin is how long published ports may take to open once a service is ready, for example
// until another process that uses one has ended.
const portsOpenWithin = 5 * time.Second

// monitor sets until when a converged service has to stay so before its release counts it as done:
// the `monitor` of its update policy, from when the newest of its tasks was ready. Rollouts have
// ops of their own for that. A service whose published ports are closed on all nodes has failed,
// whatever the state of its tasks.
func (s *summary) monitor(closed string, everywhere bool) {
	if !s.Converged || s.svc.Spec.Mode == api.ModeJob {
		return
	}
	step := state.Step(s.view.Underway(s.svc.Stack), s.svc.Name)
	judged := step.GetState() == api.StepBegun && step.Action != api.ActionRollout
	if !judged && !everywhere {
		return
	}
	var ready time.Time
	for _, t := range s.view.TasksOf(s.svc.Id) {
		if at := state.ReadySince(t, s.now); state.Ready(t) && at.After(ready) {
			ready = at
		}
	}
	if ready.IsZero() {
		return // it is stopped, or wants no task
	}
	opens := ready.Add(portsOpenWithin)
	if changed := s.svc.UpdatedAt.AsTime(); changed.After(ready) { // a port may be new, without new tasks
		opens = changed.Add(portsOpenWithin)
	}
	if everywhere && !opens.After(s.now) {
		s.State, s.Converged, s.Failed, s.Reason, s.Warning = "failing", false, true, closed, ""
		return
	}
	if !judged {
		s.State, s.Converged, s.Reason, s.Warning = api.ServiceWaiting, false, closed, ""
		return
	}
	until := ready.Add(s.svc.Spec.Update.GetMonitor().AsDuration())
	if everywhere && opens.After(until) {
		until = opens
	}
	if until.After(s.now) {
		s.MonitoredUntil = timestamppb.New(until)
	}
}
