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

// obstacle is what keeps all clients from a service whose tasks are fine.
type obstacle int

const (
	noObstacle     obstacle = iota
	outdatedAgents          // all nodes are too old for its routes
	closedPort              // no node can listen on one of its ports
)

// judgeReachability overrules the state of a converged service if clients can't reach it, and returns why.
func (s *summary) judgeReachability() obstacle {
	if !s.Converged {
		return noObstacle
	}
	// A converged service without a ready task is stopped or scaled to 0, and needn't wait for an upgrade.
	if why := s.outdatedForRoutes(); why != "" && s.Ready > 0 && !s.canAnyNodeServeRoutes() {
		s.setPending(api.ServiceWaiting, why)
		return outdatedAgents
	}
	if !s.closed.everywhere || s.Mode == api.ModeJob {
		return noObstacle
	}
	switch readySince := s.allReadySince(); {
	case readySince.IsZero():
		return noObstacle // it is stopped, or wants no task
	case !s.now.Before(s.portDeadline(readySince)):
		s.setFailed(api.ServiceFailing, s.closed.text)
		return closedPort
	case s.isMonitoredByRelease():
		return noObstacle // the port may still open, and the release monitors the service until the deadline
	default:
		s.setPending(api.ServiceWaiting, s.closed.text)
		return closedPort
	}
}

// WhyUnreachable returns why no node can serve one of a service's ports or routes, or "".
func WhyUnreachable(v state.View, svc *api.Service) string {
	s := &summary{view: v, svc: svc}
	if why := s.outdatedForRoutes(); why != "" && !s.canAnyNodeServeRoutes() {
		return why
	}
	if closed := findClosed(v, publishedPorts(v, svc.Spec.Ports, svc.Spec.Routes)); closed.everywhere {
		return closed.text
	}
	return ""
}

// portDeadline returns when the service's ports have to be open. A release can add one without replacing any task.
func (s *summary) portDeadline(readySince time.Time) time.Time {
	return span.Later(readySince, s.svc.UpdatedAt.AsTime()).Add(portOpenTimeout)
}

// isMonitoredByRelease reports whether a release is waiting for the service's status. Rollouts monitor themselves.
func (s *summary) isMonitoredByRelease() bool {
	step := state.Step(s.view.Underway(s.svc.Stack), s.svc.Name)
	return step.GetState() == api.StepBegun && step.Action != api.ActionRollout
}

// endOfMonitoring returns until when a converged service has to stay so for its release, or nil if it needn't. That is
// for the `monitor` of its update policy, from when the last of its tasks became ready.
func (s *summary) endOfMonitoring() *timestamppb.Timestamp {
	if !s.Converged || s.Mode == api.ModeJob || !s.isMonitoredByRelease() {
		return nil
	}
	readySince := s.allReadySince()
	if readySince.IsZero() {
		return nil
	}
	until := readySince.Add(s.svc.Spec.Update.GetMonitor().AsDuration())
	if s.closed.everywhere { // with a short `monitor`, the release would succeed before the port counts as failed
		until = span.Later(until, s.portDeadline(readySince))
	}
	if !until.After(s.now) {
		return nil
	}
	return timestamppb.New(until)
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
