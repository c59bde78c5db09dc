package verdict

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// health returns whether the service serves. Tasks, nodes and symptoms decide that; a rollout can only be its cause.
func (s service) health() *api.HealthVerdict {
	if s.row.Spec.Mode == api.ModeJob {
		return cmp.Or(s.stopped(), s.jobHealth())
	}
	slots := s.countSlots()
	health := cmp.Or(s.stopped(), s.sleeping(slots))
	if health == nil {
		health = s.healthOfRunning(slots)
	}
	health.Serving = slots.serving
	return health
}

func newHealth(healthState string, why fact) *api.HealthVerdict {
	return &api.HealthVerdict{State: healthState, Since: why.since, Cause: why.cause}
}

// stopped returns the health of a service that isn't meant to serve, or nil. Its last tasks may still be stopping.
func (s service) stopped() *api.HealthVerdict {
	var cause *api.VerdictCause
	switch {
	case s.row.Removed:
		cause = because(api.CauseRemoved, "")
	case s.view.Stack(s.row.Stack).GetStopped():
		cause = because(api.CauseStopped, "")
	case s.status.Want > 0 || state.IsAsleep(s.row):
		return nil
	default: // it is scaled to 0, or it is global and no node matches
		cause = because(api.CauseNoReplicas, "")
	}
	var since *timestamppb.Timestamp
	for t := range s.view.EachTaskOf(s.row.Id) {
		since = later(since, t.StopSince)
	}
	return newHealth(api.HealthStopped, fact{cause, since})
}

// sleeping returns the health of a service that is asleep or is waking up as usual, or nil.
func (s service) sleeping(slots slotCounts) *api.HealthVerdict {
	// The nodes hold its requests while it wakes, so it isn't down. Its task may have to wait for room that is being
	// freed; if there will be none, the trial of its next start says so.
	awaitsRoom := slots.worst.cause.Code == api.CauseNoNode && !s.hasCrashedSinceScaling()
	mayStart := isOrdinary(slots.worst.cause) || awaitsRoom
	isWaking := slots.serving == 0 && mayStart && s.hasJustWoken()
	if !state.IsAsleep(s.row) && !isWaking {
		return nil
	}
	if s.status.NextStart.GetProblem() != "" {
		return newHealth(api.HealthDown, s.whyNoNextStart())
	}
	return newHealth(api.HealthAsleep, fact{because(api.CauseIdle, ""), state.LastScaleChange(s.row).GetAt()})
}

// hasCrashedSinceScaling reports whether a task has failed since the service last woke or was scaled.
func (s service) hasCrashedSinceScaling() bool {
	scaledAt := state.LastScaleChange(s.row).GetAt().AsTime()
	return slices.ContainsFunc(s.view.TasksOf(s.row.Id), func(t *api.Task) bool {
		return t.Status.GetState() == api.TaskState_TASK_STATE_FAILED && !t.Status.StateSince.AsTime().Before(scaledAt)
	})
}

func (s service) hasJustWoken() bool {
	// A release that removes autoscale leaves the changes in place for a rollback, but no node holds the requests.
	if s.row.Spec.GetAutoscale() == nil {
		return false
	}
	return slices.ContainsFunc(s.row.Scale.GetChanges(), func(c *api.ScaleChange) bool {
		return c.Kind == api.ScaleWake && s.now.Sub(c.At.AsTime()) < status.RiseTimeout
	})
}

// whyNoNextStart returns what would keep the next task of a sleeping service or a scheduled job from starting.
func (s service) whyNoNextStart() fact {
	next := s.status.NextStart
	if why, isOut := nodeOutage(s.view.NodeNamed(next.Node), next.Problem); isOut {
		if why.since != nil { // it may have served on another node until it fell asleep
			why.since = later(why.since, state.LastScaleChange(s.row).GetAt())
		}
		return why
	}
	return fact{cause: because(api.CauseNoNode, next.Problem)}
}

// healthOfRunning returns the health of a service that should be serving now. The worst case comes first.
func (s service) healthOfRunning(slots slotCounts) *api.HealthVerdict {
	// A slot that has completed, such as a seed script's, counts as ready although it doesn't serve.
	servesNothing := slots.serving == 0 && s.status.Ready == 0
	// Tasks whose checks only time out keep getting the traffic, and may well answer it.
	if servesNothing && !slots.hasSlowTask {
		return newHealth(api.HealthDown, fact{slots.worst.cause, slots.lastLoss})
	}
	if why := status.WhyUnreachable(s.view, s.row); why != "" {
		return newHealth(api.HealthDown, fact{cause: because(api.CauseUnreachable, why)})
	}
	if symptom := s.symptom(); symptom.cause != nil {
		symptom.cause.Node = cmp.Or(symptom.cause.Node, slots.worst.cause.Node) // it may also have lost tasks there
		return newHealth(api.HealthFailingClients, symptom)
	}
	lacksTasks := s.status.Ready < s.status.Want || s.status.OnlySurgeServes
	vacant := vacantRole(s.status)
	switch {
	case vacant.GetSingle() && !s.isNew: // such as the primary of a database, which takes all writes
		return newHealth(api.HealthFailingClients, s.whyVacant(vacant, slots))
	case lacksTasks:
		return newHealth(api.HealthDegraded, fact{slots.worst.cause, slots.firstLoss})
	case vacant != nil:
		return newHealth(api.HealthDegraded, s.whyVacant(vacant, slots))
	}
	return newHealth(api.HealthOK, fact{since: slots.lastReady})
}

// isOnFirstStart reports whether a service has yet to complete its first start.
func isOnFirstStart(v state.View, svc *api.Service) bool {
	if svc.StableSpec != nil {
		return false
	}
	// It may have had clients although no release has confirmed it, as when its first one was superseded.
	hasServedAndLeft := func(t *api.Task) bool { return t.Status.GetReadySince() != nil && !state.Wanted(t) }
	return !slices.ContainsFunc(v.TasksOf(svc.Id), hasServedAndLeft)
}

// symptom returns why the clients of the service fail although it has ready tasks, or the zero value.
func (s service) symptom() fact {
	for _, p := range s.status.Problems {
		if p.Note {
			continue
		}
		own := fact{because(api.CauseSymptom, p.Text), p.Since}
		// The other symptoms, such as a lack of memory, name their own cause.
		if p.Code == api.SymptomRequestsFailing || p.Code == status.CodeRestarting {
			return s.blameFailure(own)
		}
		return own
	}
	return fact{}
}

// vacantRole returns a role that no task has, if possible a single one, or nil.
func vacantRole(s *api.ServiceStatus) (vacant *api.RoleStatus) {
	for _, role := range s.Roles {
		if len(role.Tasks) == 0 && !vacant.GetSingle() {
			vacant = role
		}
	}
	return vacant
}

func (s service) whyVacant(role *api.RoleStatus, slots slotCounts) fact {
	text := phrase.Text(phrase.RoleVacant(role.Name))
	return fact{onNode(api.CauseRoleVacant, slots.worst.cause.Node, text), slots.lastLoss}
}

// jobHealth returns the health of a job. A job serves nobody, so it is never worse than degraded.
func (s service) jobHealth() *api.HealthVerdict {
	if s.status.NextStart.GetProblem() != "" {
		return newHealth(api.HealthDegraded, s.whyNoNextStart())
	}
	run := state.DeclaredRun(s.row)
	if s.hasFailedRun(run) {
		cause := because(api.CauseRunFailed, fmt.Sprintf("its run failed: %s", phrase.Reason(run)))
		return newHealth(api.HealthDegraded, s.blameFailure(fact{cause, run.EndedAt}))
	}
	// A run may retry a task that fails, so only its outcome counts for that.
	if why := s.obstacle(nil); why.cause != nil && why.cause.Code != api.CauseTaskFailing {
		return newHealth(api.HealthDegraded, why)
	}
	return newHealth(api.HealthOK, fact{since: run.GetEndedAt()})
}

// hasFailedRun reports whether the declared run of a job, which may be nil, has failed in a way that still matters.
func (s service) hasFailedRun(run *api.JobRun) bool {
	job := s.row.Spec.Job
	switch {
	case job.GetOnDemand():
		return false // the rollout that has run it reports the failure
	case run.GetVersion() != s.row.Version:
		return false // its new version has yet to run
	case job.GetSchedule() != "":
		// After a cancelled run, it simply runs again. An operator may also have made up for a failed one.
		return run.Outcome == api.OutcomeFailed && s.row.Run.GetOutcome() != api.OutcomeSucceeded
	case s.row.Tolerated:
		return false // an operator's rollback has gone on without it
	}
	return run.Outcome == api.OutcomeFailed || run.Outcome == api.OutcomeCancelled
}
