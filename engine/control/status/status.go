// Package status returns the state of a stack and its services in an operator's words, with the
// reason if they haven't converged. It is pure.
package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/control/rollout"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Stack returns the status of a stack, or nil if it doesn't exist.
func Stack(v state.View, name string, now time.Time) *api.StackStatus {
	st := v.Stack(name)
	if st == nil {
		return nil
	}
	out := &api.StackStatus{Stack: name, Release: st.Release, Stopped: st.Stopped, Removed: st.Removed, Converged: true}
	out.ExpiresAt = st.ExpiresAt
	r := v.Release(name, st.Release)
	out.Outcome, out.Phase, out.Reason = r.GetOutcome(), r.GetPhase(), phrase.Reason(r)
	for _, svc := range v.ServicesOf(name) {
		s := Service(v, svc, now)
		out.Converged = out.Converged && s.Converged
		out.Failed = out.Failed || s.Failed && !acts(r, svc.Name, v.Rollout(svc.RolloutId))
		out.Services = append(out.Services, s)
	}
	if st.Stopped || st.Removed {
		return out
	}
	if hasAftermath(out) {
		addAftermath(v, r, out)
	}
	switch out.Outcome {
	case "":
		out.Converged = false
		out.Failed = out.Failed && out.Phase == api.PhaseForward
	case api.OutcomeSucceeded:
	default:
		out.Failed = true
	}
	return out
}

// acts reports whether the release under way will respond to a service that failed: it judges new
// services and new tasks itself, and the outcome of rollouts.
func acts(r *api.Release, service string, ro *api.Rollout) bool {
	if r.GetOutcome() != "" {
		return false
	}
	if ro != nil && ro.Release == r.GetNumber() {
		return ro.Outcome == api.OutcomeRolledBack || ro.Outcome == api.OutcomeFailed
	}
	return state.Step(r, service).GetState() == api.StepBegun
}

// Service returns the status of a service.
func Service(v state.View, svc *api.Service, now time.Time) *api.ServiceStatus {
	s := summarize(v, svc, now)
	s.explainUnhealthy()
	s.Conflicts, s.Roles = conflicts(v, svc), s.roles()
	if !s.unpublished {
		s.Warning = cmp.Or(
			s.raised(), s.crowded(), s.outdated, s.mixed(), s.unbuilt(), s.unkept(), s.failedOnSchedule())
	}
	s.Problems, s.Maintenance = s.problems(), s.inMaintenance()
	staleFiles, keptData := s.staleFiles()
	s.Problems = append(s.Problems, keptData...)
	parts := []string{Symptom(s.ServiceStatus), s.Warning, staleFiles, s.hiddenClients(), s.Maintenance}
	s.Warning = strings.Join(slices.DeleteFunc(parts, func(text string) bool { return text == "" }), "; ")
	return s.ServiceStatus
}

// Symptom returns the part of a service's warning that says why its clients fail, or "".
func Symptom(s *api.ServiceStatus) string {
	if i := slices.IndexFunc(s.Problems, func(p *api.ServiceProblem) bool { return !p.Note }); i >= 0 {
		return s.Problems[i].Text
	}
	return ""
}

// OtherWarning returns a service's warning without the parts that have their own fields.
func OtherWarning(s *api.ServiceStatus) string {
	rest := s.Warning
	for _, part := range []string{s.NextStart.GetProblem(), Symptom(s)} {
		rest = strings.TrimPrefix(strings.TrimPrefix(rest, part), "; ")
	}
	return strings.TrimSuffix(strings.TrimSuffix(rest, s.Maintenance), "; ")
}

// Progress is like Service, but doesn't look for warnings.
func Progress(v state.View, svc *api.Service, now time.Time) *api.ServiceStatus {
	return summarize(v, svc, now).ServiceStatus
}

func summarize(v state.View, svc *api.Service, now time.Time) *summary {
	s := &summary{view: v, svc: svc, now: now, ServiceStatus: &api.ServiceStatus{
		Name: svc.Name, Mode: svc.Spec.Mode, Version: svc.Version, Release: svc.Release,
		Image: svc.Spec.GetTask().GetImage(), Runtime: svc.Spec.GetTask().GetRuntime(), Since: svc.UpdatedAt,
		Autoscale: svc.Spec.Autoscale, Pinned: state.IsPinned(svc),
	}}
	check := svc.Spec.GetTask().GetHealth()
	s.Checked = check != nil && check.Type != api.HealthNone
	s.rollout = v.Rollout(svc.RolloutId)
	s.node = v.NodeFinder()
	s.Rollout = s.rollout
	for _, p := range svc.Spec.Ports {
		if p.Publish > 0 {
			s.Ports = append(s.Ports, p)
		}
	}
	http, https := state.PublicPorts(v.RouteSettings())
	for _, r := range svc.Spec.Routes {
		s.Urls = append(s.Urls, spec.RouteURL(r, http, https))
		if text := HandOver(v, svc, r, r.Host); text != "" {
			if s.HandOvers == nil {
				s.HandOvers = map[string]string{}
			}
			s.HandOvers[s.Urls[len(s.Urls)-1]] = text
		}
	}
	s.count()
	s.judge()
	closed, everywhere := closedText(v, publishedPorts(v, svc.Spec.Ports, svc.Spec.Routes))
	s.Warning, s.unpublished = closed, closed != ""
	s.awaitAgents()
	s.monitor(closed, everywhere)
	return s
}

// summary is the status of a service while it is being computed.
type summary struct {
	*api.ServiceStatus
	view    state.View
	svc     *api.Service
	now     time.Time
	rollout *api.Rollout
	node    func(id string) *api.Node
	faulty  bool // it lacks a task because of a fault: a node or runtime is down, or the task before has failed

	outdated      string // which nodes are too old for its routes or aliases
	unpublished   bool   // nodes cannot listen on one of its ports
	live, settled int
	completed     int
	excess        int    // slots that only autoscale wants, and that have no room
	noRoom        string // why
	gaveUp        string
	blocked       string // that a task which may still run keeps others from starting
	waits         string // what a service without slots waits for
	looping       string
	loopingSince  *timestamppb.Timestamp
	restarting    *api.ServiceProblem
	hands         string // that a task stops once its successor is in rotation
}

// down returns a node if it is down, or nil.
func (s *summary) down(id string) *api.Node {
	if n := s.node(id); n.GetStatus() == api.NodeDown {
		return n
	}
	return nil
}

const surplusStops = "waiting for surplus tasks to stop"

// judge derives the service's state and its reason from the sums.
func (s *summary) judge() {
	stack := s.view.Stack(s.svc.Stack)
	switch {
	case s.svc.Removed || stack.GetStopped():
		s.State, s.Converged, s.Reason = "stopping", false, fmt.Sprintf("waiting for %d tasks to stop", s.live)
		if s.live == 1 {
			s.Reason = "waiting for 1 task to stop"
		}
		if s.blocked != "" {
			s.Reason += ": " + s.blocked
		}
		if s.live == 0 {
			s.State, s.Converged, s.Reason = "stopped", !s.svc.Removed, ""
		}
		return
	case s.svc.Spec.Mode == api.ModeJob:
		s.job()
		return
	case s.rollout != nil && s.rollout.Outcome == "":
		s.State = "updating"
		if s.svc.Version != s.rollout.ToVersion { // the rollout is about to start
			s.Updated = 0
		}
		if s.rollout.Phase == api.PhaseRollback {
			s.State = "rolling back"
		}
		s.Reason, s.Since, s.Deadline = rollout.Waits(s.view, s.rollout, s.now)
		return
	case s.rollout != nil && s.rollout.Outcome != api.OutcomeSucceeded &&
		s.rollout.Outcome != api.OutcomeSuperseded && !s.past(stack):
		// Unlike for View.Settled, a rollback is a failure here: it isn't what was declared.
		s.State, s.Failed = s.rollout.Outcome, true
		if s.State == api.OutcomeRolledBack && s.Ready < s.Want && s.Reason != "" { // the old version is in trouble
			s.Reason += "; its last rollout was rolled back: " + phrase.Reason(s.rollout)
		} else {
			s.Reason = phrase.Reason(s.rollout)
		}
		return
	case s.gaveUp != "":
		s.State, s.Failed, s.Reason = "failed", true, s.gaveUp
		return
	}
	switch r := reconcile.Reloading(s.view, s.svc, s.now); {
	case r.Failure != "" && s.svc.Version == s.svc.StableVersion: // else the version is judged, not its files
		s.State, s.Failed, s.Reason = "failing", true, r.Failure
		return
	case r.Waits != "":
		s.State, s.Reason = api.ServiceReloading, r.Waits
		return
	}
	want := int(s.Want) - s.excess
	if s.waits != "" && s.live == 0 {
		s.State, s.Reason = api.ServiceWaiting, s.waits
		return
	}
	if s.settled+s.completed == want && s.live == s.settled {
		s.State, s.Converged, s.Reason = "running", true, ""
		if s.completed == want && want > 0 {
			s.State = "completed"
		}
		if state.IsAsleep(s.svc) {
			s.State, s.Since = api.ServiceAsleep, cmp.Or(state.LastScaleChange(s.svc).GetAt(), s.Since)
		}
		s.Reason = s.exited()
		return
	}
	switch {
	case s.looping != "":
		s.State, s.Failed, s.Reason, s.Since = "failing", true, s.looping, cmp.Or(s.loopingSince, s.Since)
	case s.settled+s.completed == want:
		s.State, s.Reason = "stopping", surplusStops
	case s.isRising():
		s.State = api.ServiceScaling
	case s.Ready > 0 && s.Ready < s.Want:
		s.State = s.partly()
	case s.Running == 0 && s.Ready == 0:
		s.State = "waiting"
	default:
		s.State = "starting"
	}
	next := "creating tasks"
	if s.settled+s.completed > want {
		next = surplusStops
	}
	s.Reason = cmp.Or(s.Reason, s.hands, next)
}

// exited returns the reason of a converged service: that tasks have exited for good, or "". That is what a seed script
// should do, but nothing tells it from a server that has quit.
func (s *summary) exited() string {
	switch {
	case s.completed == 0:
		return ""
	case s.completed == int(s.Want):
		return "exited with code 0 and is not restarted"
	}
	return fmt.Sprintf("%d of %d tasks exited with code 0 and won't be restarted", s.completed, s.Want)
}

// partly returns the state of a service with some ready tasks: it is degraded, unless new tasks were just requested.
func (s *summary) partly() string {
	if s.faulty {
		return api.ServiceDegraded
	}
	switch state.Step(s.view.Underway(s.svc.Stack), s.svc.Name).GetAction() {
	case api.ActionCreate:
		return api.ServiceStarting
	case api.ActionScale:
		return api.ServiceScaling
	default:
		return api.ServiceDegraded
	}
}

// past reports whether later releases followed that of a rollout which has failed or was rolled
// back, so that its outcome doesn't matter any more.
func (s *summary) past(stack *api.Stack) bool {
	return (s.rollout.Outcome == api.OutcomeRolledBack || s.rollout.Outcome == api.OutcomeFailed) &&
		s.rollout.Release != stack.GetRelease()
}

func (s *summary) job() {
	r := state.DeclaredRun(s.svc)
	s.Running = int32(s.live)
	s.Ready = int32(s.completed)
	if r != s.svc.Run { // that of an operator doesn't count
		s.Ready = 0
		if r.GetOutcome() == api.OutcomeSucceeded {
			s.Ready = s.Want
		}
	}
	if s.svc.Spec.Job.GetOnDemand() { // the rollouts that run it report its outcome
		defer func() { s.Converged, s.Failed = true, false }()
	}
	switch {
	case s.svc.Spec.Job.GetOnDemand() && r == nil:
		s.State, s.Reason = "idle", "runs when a rollout or an operator starts it"
	case r == nil || r.Outcome == api.OutcomeMissed || r.Version != s.svc.Version && !s.svc.Spec.Job.GetOnDemand():
		s.State = "waiting"
		if s.svc.Spec.Job.GetSchedule() != "" {
			s.Converged = true
			s.State = "scheduled"
			if s.view.IsRehearsal() {
				s.Reason = phrase.Text(phrase.Rehearsal)
			} else if next, err := reconcile.NextRun(s.svc, s.now); err == nil && !next.IsZero() {
				s.Reason = "runs next at " + next.UTC().Format(time.RFC3339)
			}
		}
	case r.Outcome == api.OutcomeSucceeded:
		s.State, s.Converged, s.Reason = "completed", true, ""
		if phrase.Same(r.ReasonPhrase, phrase.SkippedInRollback) {
			s.Ready, s.Reason = s.Want, phrase.Reason(r)
		}
	case r.Outcome == api.OutcomeFailed, r.Outcome == api.OutcomeCancelled:
		s.State, s.Failed, s.Reason = "failed", true, phrase.Reason(r)
		s.Converged = s.svc.Spec.Job.GetSchedule() != "" || s.svc.Tolerated // it runs again, or nothing needs it
		s.Failed = !s.Converged
	default:
		s.State = "running"
		if s.Running == 0 || s.blocked != "" {
			s.State = "waiting"
		}
		s.Converged = s.svc.Spec.Job.GetSchedule() != ""
	}
}

// Reason returns why a task isn't ready, or "" if it is.
func Reason(t *api.Task) string {
	st := t.Status
	switch {
	case state.Ready(t) && !(t.Unreachable && t.Wait != nil):
		return ""
	case t.Wait != nil:
		return phrase.Reason(t.Wait)
	case st.GetMessage() != "" || st.GetMessagePhrase() != nil:
		return api.Failure(phrase.Worded(t))
	}
	switch st.GetState() {
	case api.TaskState_TASK_STATE_PENDING:
		return "waiting for a node"
	case api.TaskState_TASK_STATE_ASSIGNED:
		return "waiting for its node to accept it"
	case api.TaskState_TASK_STATE_PREPARING:
		return "being prepared"
	case api.TaskState_TASK_STATE_STARTING:
		return "waiting for its first good health check"
	case api.TaskState_TASK_STATE_RUNNING:
		return "not ready"
	case api.TaskState_TASK_STATE_STOPPING:
		return "being stopped"
	}
	return ""
}
