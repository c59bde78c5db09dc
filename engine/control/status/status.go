// Package status returns the state of a stack and its services in an operator's words, with the
// reason if they haven't converged. It is pure.
package status

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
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
	out.Outcome = r.GetOutcome()
	out.Phase = r.GetPhase()
	out.Reason = phrase.Reason(r)
	for _, svc := range v.ServicesOf(name) {
		s := Service(v, svc, now)
		out.Converged = out.Converged && s.Converged
		// Clients stop waiting once the stack has failed. They must go on if the release is about to react, as with a
		// rollback.
		if s.Failed && !handlesFailure(r, svc.Name, v.Rollout(svc.RolloutId)) {
			out.Failed = true
		}
		out.Services = append(out.Services, s)
	}
	// For such a stack, it only matters whether its tasks have stopped, not how its last release has ended.
	if st.Stopped || st.Removed {
		return out
	}
	if hasAftermath(out) {
		addAftermath(v, r, out)
	}
	if out.Outcome == "" { // the release is under way
		out.Converged = false
		if out.Phase != api.PhaseForward {
			out.Failed = false // clients that wait for it see its rollback to the end
		}
	} else if out.Outcome != api.OutcomeSucceeded {
		out.Failed = true
	}
	return out
}

// handlesFailure reports whether the release under way will respond to a service that failed: it judges new
// services and new tasks itself, and the outcome of rollouts.
func handlesFailure(r *api.Release, service string, ro *api.Rollout) bool {
	if r.GetOutcome() != "" {
		return false
	}
	if ro != nil && ro.Release == r.GetNumber() {
		// The release responds to these two outcomes. A rollout that waits for an operator normally holds it up, so
		// clients stop waiting. While a rollout is in progress, its service never counts as failed.
		return ro.Outcome == api.OutcomeRolledBack || ro.Outcome == api.OutcomeFailed
	}
	return state.Step(r, service).GetState() == api.StepBegun
}

// Service returns the status of a service.
func Service(v state.View, svc *api.Service, now time.Time) *api.ServiceStatus {
	s := summarize(v, svc, now)

	// These details don't depend on each other.
	s.explainUnhealthy()
	s.Conflicts = conflicts(v, svc)
	s.Roles = s.roles()
	s.Maintenance = s.inMaintenance()
	surgeWarning := s.countSurgeIfAlone()
	staleWarning, staleNotes := s.staleFiles()
	s.Problems = append(s.problems(), staleNotes...)

	// The warning repeats the symptom and the maintenance, which have their own fields. OtherWarning removes them
	// again, so they have to be first and last.
	s.Warning = joinWarnings(
		Symptom(s.ServiceStatus),
		cmp.Or(s.firstWarning(), surgeWarning),
		staleWarning,
		s.hiddenClientsWarning(),
		s.Maintenance,
	)
	return s.ServiceStatus
}

// joinWarnings joins the warnings that aren't empty.
func joinWarnings(all ...string) string {
	return strings.Join(slices.DeleteFunc(all, func(text string) bool { return text == "" }), "; ")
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
	// A full warning is "NEXT START; SYMPTOM; OTHERS; MAINTENANCE", and any part may be missing. Package clusterapi
	// adds the first part to what Service returns.
	for _, part := range []string{s.NextStart.GetProblem(), Symptom(s)} {
		rest = strings.TrimPrefix(strings.TrimPrefix(rest, part), "; ")
	}
	return strings.TrimSuffix(strings.TrimSuffix(rest, s.Maintenance), "; ")
}

// Progress is like Service, but its only warning is about closed ports. That is cheaper, and enough to judge a release.
func Progress(v state.View, svc *api.Service, now time.Time) *api.ServiceStatus {
	return summarize(v, svc, now).ServiceStatus
}

// summarize counts the tasks of a service, and derives its state from them and from what the nodes can serve.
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
	s.listEndpoints()
	s.count()
	s.judge() // from the counts

	// Even if its tasks are fine, clients may be unable to reach them. So awaitAgents and then monitor may overrule
	// judge. Each only does so while the service still counts as converged.
	closed := findClosed(v, publishedPorts(v, svc.Spec.Ports, svc.Spec.Routes))
	s.Warning = closed.text
	s.hasClosedPorts = closed.text != ""
	s.awaitAgents()
	s.monitor(closed)
	return s
}

// summary is the status of a service while it is being computed.
type summary struct {
	*api.ServiceStatus
	tally
	view    state.View
	svc     *api.Service
	now     time.Time
	rollout *api.Rollout
	node    func(id string) *api.Node

	outdated       string // the warning that nodes are too old for its routes, aliases or roles
	hasClosedPorts bool   // some nodes cannot listen on one of its ports
}

// listEndpoints sets the service's published ports and the URLs of its routes.
func (s *summary) listEndpoints() {
	for _, p := range s.svc.Spec.Ports {
		if p.Publish > 0 {
			s.Ports = append(s.Ports, p)
		}
	}
	http, https := state.PublicPorts(s.view.RouteSettings())
	for _, r := range s.svc.Spec.Routes {
		url := spec.RouteURL(r, http, https)
		s.Urls = append(s.Urls, url)
		if text := HandOver(s.view, s.svc, r, r.Host); text != "" {
			if s.HandOvers == nil {
				s.HandOvers = map[string]string{}
			}
			s.HandOvers[url] = text
		}
	}
}

// awaitsNode reports whether a task is unreachable, and has a wait that explains it.
func awaitsNode(t *api.Task) bool { return t.Unreachable && t.Wait != nil }

// Reason returns why a task isn't ready, or "" if it is.
func Reason(t *api.Task) string {
	st := t.Status
	switch {
	case state.Ready(t) && !awaitsNode(t):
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
