package status

import (
	"fmt"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/control/rollout"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Clients such as `orch run` wait until a service is Converged or Failed; State and Reason are what they show.

// judge derives the service's state from the tally. Reason already says why the first task that isn't ready is waiting,
// and stays so unless there is something more important to say.
func (s *summary) judge() {
	stack := s.view.Stack(s.svc.Stack)
	switch {
	case s.svc.Removed || stack.GetStopped():
		s.judgeShutdown()
	case s.svc.Spec.Mode == api.ModeJob:
		s.judgeJob()
	case s.Rollout != nil && s.Rollout.Outcome == "":
		s.judgeOpenRollout()
	case s.hasUnsuccessfulRollout(stack):
		s.judgeUnsuccessfulRollout()
	case s.tally.whyNotRestarted != "":
		s.setFailed(api.ServiceFailed, s.tally.whyNotRestarted)
	default:
		s.judgeTasks()
	}
}

// setConverged sets a state in which the service does what is declared.
func (s *summary) setConverged(serviceState, reason string) {
	s.State = serviceState
	s.Reason = reason
	s.Converged = true
}

// setPending sets a state in which clients go on waiting for the service.
func (s *summary) setPending(serviceState, reason string) {
	s.State = serviceState
	s.Reason = reason
	s.Converged = false
}

// setFailed sets a state in which clients stop waiting for the service.
func (s *summary) setFailed(serviceState, reason string) {
	s.setPending(serviceState, reason)
	s.Failed = true
}

func (s *summary) judgeShutdown() {
	if s.tally.liveTasks == 0 {
		if s.svc.Removed {
			s.setPending(api.ServiceStopped, "") // its row has yet to be deleted
		} else {
			s.setConverged(api.ServiceStopped, "")
		}
		return
	}
	reason := fmt.Sprintf("waiting for %d tasks to stop", s.tally.liveTasks)
	if s.tally.liveTasks == 1 {
		reason = "waiting for 1 task to stop"
	}
	if s.tally.waitForLostTask != "" {
		reason += ": " + s.tally.waitForLostTask
	}
	s.setPending(api.ServiceStopping, reason)
}

func (s *summary) judgeOpenRollout() {
	s.State = api.ServiceUpdating
	if s.Rollout.Phase == api.PhaseRollback {
		s.State = api.ServiceRollingBack
	}
	// Updated has counted the slots with the service's version. If that is the old one, as during an automatic
	// rollback, they aren't the rollout's progress.
	if s.svc.Version != s.Rollout.ToVersion {
		s.Updated = 0
	}
	s.Reason, s.Since, s.Deadline = rollout.Waits(s.view, s.Rollout, s.now)
}

// hasUnsuccessfulRollout reports whether the service's last rollout, which isn't under way, has stopped short of what
// is declared. Unlike for View.Settled, that includes a rollback.
func (s *summary) hasUnsuccessfulRollout(stack *api.Stack) bool {
	if s.Rollout == nil {
		return false
	}
	switch s.Rollout.Outcome {
	case api.OutcomeSucceeded, api.OutcomeSuperseded:
		return false
	case api.OutcomeRolledBack, api.OutcomeFailed:
		return s.Rollout.Release == stack.GetRelease() // after a later release, it doesn't matter any more
	default:
		return true // it waits for an operator
	}
}

func (s *summary) judgeUnsuccessfulRollout() {
	reason := phrase.Reason(s.Rollout)
	isOldVersionInTrouble := s.Rollout.Outcome == api.OutcomeRolledBack && s.Ready < s.Want && s.Reason != ""
	if isOldVersionInTrouble {
		reason = s.Reason + "; its last rollout was rolled back: " + reason
	}
	// The outcome, such as "rolled_back", doubles as the service's state.
	s.setFailed(s.Rollout.Outcome, reason)
}

// judgeTasks sets the state of a service for which no rollout matters.
func (s *summary) judgeTasks() {
	reload := reconcile.Reloading(s.view, s.svc, s.now)
	switch {
	// Reloaded secrets and configs only get the blame if the version is known to work.
	case reload.Failure != "" && s.svc.Version == s.svc.StableVersion:
		s.setFailed(api.ServiceFailing, reload.Failure)
	case reload.Waits != "":
		s.setPending(api.ServiceReloading, reload.Waits)
	case s.tally.liveTasks == 0 && s.awaitsAnchor():
		s.setPending(api.ServiceWaiting, fmt.Sprintf("waiting until %s has a task", s.svc.Spec.Placement.Near))
	case s.missingSlots() == 0 && !s.hasLeftOverTask():
		s.judgeConverged()
	case s.tally.whyFailing != "":
		s.setFailed(api.ServiceFailing, s.tally.whyFailing)
		if s.tally.failingSince != nil {
			s.Since = s.tally.failingSince
		}
	case s.missingSlots() == 0:
		s.setPending(api.ServiceStopping, surplusStops)
	default:
		s.setPending(s.progressState(), s.progressReason())
	}
}

// hasLeftOverTask reports whether a live task isn't that of an up-to-date regular slot. The count of slots can be right
// with one, as when a superseded canary serves while a regular slot has no task.
func (s *summary) hasLeftOverTask() bool {
	return s.tally.liveTasks != s.tally.upToDateSlots || s.tally.hasUpToDateSurplus
}

const surplusStops = "waiting for surplus tasks to stop"

// missingSlots returns how many more slots have to be up to date or complete. It is negative if there are too many.
func (s *summary) missingSlots() int {
	return int(s.Want) - s.tally.slotsWithoutRoom - s.tally.upToDateSlots - s.tally.completedSlots
}

func (s *summary) judgeConverged() {
	serviceState := api.ServiceRunning
	if s.tally.completedSlots > 0 && s.tally.upToDateSlots == 0 {
		serviceState = api.ServiceCompleted
	}
	if state.IsAsleep(s.svc) {
		serviceState = api.ServiceAsleep
		if at := state.LastScaleChange(s.svc).GetAt(); at != nil {
			s.Since = at
		}
	}
	s.setConverged(serviceState, s.exitedReason())
}

// progressState returns the state of a service that doesn't have the right number of tasks yet.
func (s *summary) progressState() string {
	switch {
	case s.isAutoscalingUp():
		return api.ServiceScaling
	case s.Ready > 0 && s.Ready < s.Want:
		return s.partlyReadyState()
	case s.Running == 0 && s.Ready == 0:
		return api.ServiceWaiting
	}
	return api.ServiceStarting
}

// progressReason returns what such a service is waiting for.
func (s *summary) progressReason() string {
	switch {
	case s.Reason != "":
		return s.Reason
	case s.tally.waitForOldTask != "":
		return s.tally.waitForOldTask
	case s.missingSlots() < 0:
		return surplusStops
	}
	return "creating tasks"
}

// exitedReason returns the reason of a converged service: that tasks have exited for good, or "". That is what a seed
// script should do, but nothing tells it from a server that has quit.
func (s *summary) exitedReason() string {
	switch {
	case s.tally.completedSlots == 0:
		return ""
	case s.tally.completedSlots == int(s.Want):
		return "exited with code 0 and is not restarted"
	}
	return fmt.Sprintf("%d of %d tasks exited with code 0 and won't be restarted", s.tally.completedSlots, s.Want)
}

// partlyReadyState returns the state of a service with some ready tasks: it is degraded, unless new tasks were just
// requested.
func (s *summary) partlyReadyState() string {
	// A failure or a lost node makes the service degraded even during a release.
	if s.tally.hasTaskOrNodeFailure {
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
