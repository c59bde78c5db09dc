package render

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/state/phrase"
)

// Pins are services of a stack whose counts were pinned or unpinned. That is no release, so the engine doesn't judge
// their new tasks, and how the stack's last release has ended says nothing about them.
type Pins struct {
	Stack    string
	Release  uint64                                 // that has scaled other services in the same request; 0: none
	Services map[string]*api.InspectServiceResponse // as they were before, by name

	readySince map[string]time.Time
}

// Watch is like WatchStack. It waits until the services have their tasks, and new ones have lasted for the `monitor` of
// their update policy, as in a release.
func (w *Pins) Watch(ctx context.Context, client clients.Cluster, timeout time.Duration, p *Progress) error {
	return watchStack(ctx, client, w.Stack, w.Release, timeout, p, w.judge)
}

// judge returns the status of the stack as far as it concerns the pins.
func (w *Pins) judge(stack *api.StackStatus, now time.Time) *api.StackStatus {
	if stack.Stopped || stack.Removed {
		return w.ended(stack)
	}
	out := &api.StackStatus{Stack: stack.Stack, Converged: true, Unowned: stack.Unowned}
	if w.Release > 0 {
		out = proto.CloneOf(stack)
		out.Services = nil
	}
	for _, svc := range stack.Services {
		if before := w.Services[svc.Name]; before != nil {
			svc = withoutRollout(svc, stack.Release)
			w.monitor(svc, before, now)
			out.Converged = out.Converged && svc.Converged
			out.Failed = out.Failed || svc.Failed
		} else if w.Release == 0 {
			continue
		}
		out.Services = append(out.Services, svc)
	}
	return out
}

// ended returns the status of a stack that is stopped or removed, as a failure.
func (w *Pins) ended(stack *api.StackStatus) *api.StackStatus {
	if w.Release > 0 {
		return stack // its release reports that
	}
	out := &api.StackStatus{Stack: stack.Stack, Failed: true, Outcome: api.OutcomeStopped, Reason: "it was stopped"}
	if stack.Removed {
		out.Outcome, out.Reason = api.OutcomeRemoved, "it was removed"
	}
	return out
}

// withoutRollout returns a copy of a status. If its state is about a rollout, the copy's is about its tasks.
func withoutRollout(s *api.ServiceStatus, newest uint64) *api.ServiceStatus {
	s = proto.CloneOf(s)
	if !isStateOfRollout(s, newest) {
		return s
	}
	s.Converged = false
	s.Failed = false
	s.Since = nil
	switch {
	case s.Want == 0 && s.Running > 0:
		s.State, s.Reason = api.ServiceStopping, ""
	case s.Ready >= s.Want:
		s.State, s.Reason = api.ServiceRunning, ""
		s.Converged = true
	case s.LastFailure != "":
		s.State, s.Reason = api.ServiceFailing, s.LastFailure
		s.Failed = true
	default:
		s.State = api.ServiceScaling
		if s.Reason == phrase.Reason(s.Rollout) {
			s.Reason = ""
		}
	}
	return s
}

// isStateOfRollout reports whether the state of a service describes its rollout and not its tasks: the rollout is in
// progress, or it belongs to the newest release and its outcome is shown as the state.
func isStateOfRollout(s *api.ServiceStatus, newestRelease uint64) bool {
	r := s.Rollout
	if r == nil {
		return false
	}
	if r.Outcome == "" {
		return true
	}
	return s.State == r.Outcome && r.Release == newestRelease
}

// monitor keeps a service with new tasks from converging until they have been ready for long enough.
func (w *Pins) monitor(s *api.ServiceStatus, before *api.InspectServiceResponse, now time.Time) {
	if !s.Converged || s.Want <= before.Status.GetReady() {
		delete(w.readySince, s.Name)
		return
	}
	if w.readySince == nil {
		w.readySince = map[string]time.Time{}
	}
	if w.readySince[s.Name].IsZero() {
		w.readySince[s.Name] = now
	}
	until := w.readySince[s.Name].Add(before.Service.GetSpec().GetUpdate().GetMonitor().AsDuration())
	if now.Before(until) {
		s.Converged, s.MonitoredUntil = false, timestamppb.New(until)
	}
}
