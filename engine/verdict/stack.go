package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/control/rollout"
)

// stackHealth returns the health of the stack's worst service. So a stack is down if any of its services is, and only
// asleep if none is running. isEstablished says that one of its releases has succeeded.
func stackHealth(s *api.StackStatus, isEstablished bool) *api.HealthVerdict {
	var worst *api.HealthVerdict
	var stuckStart *api.HealthVerdict
	for _, svc := range s.GetServices() {
		health := OfService(s, svc).Health
		if svc.Mode == api.ModeJob && health.State == api.HealthOK {
			continue // it doesn't keep a stack from being asleep
		}
		if isDueToOperation(s, health) {
			continue // the stack names the database that is being restored, and not its clients
		}
		// A site goes on serving while a release adds a service to it, which may wait behind a canary for hours.
		if isEstablished && health.Cause.GetCode() == api.CauseFirstStart && servesAnything(s) {
			health = newHealth(api.HealthDegraded, fact{health.Cause, health.Since})
		}
		if worst == nil || compareHealth(health, worst) > 0 {
			worst = newHealth(health.State, fact{ofService(health.Cause, svc.Name), health.Since})
		}
		if health.State == api.HealthDown && isHeldUp(OfService(s, svc).Change) {
			stuckStart = newHealth(health.State, fact{ofService(health.Cause, svc.Name), health.Since})
		}
	}
	// A first start yields to any fault, such as a job's. But if it is held up, the stack won't come up by itself.
	if stuckStart != nil && worst.State != api.HealthDown {
		worst = stuckStart
	}
	switch {
	case s.GetRemoved():
		return newHealth(api.HealthStopped, fact{because(api.CauseRemoved, ""), worst.GetSince()})
	case s.GetStopped():
		return newHealth(api.HealthStopped, fact{because(api.CauseStopped, ""), worst.GetSince()})
	case worst == nil || worst.Cause.GetCode() == api.CauseRemoved: // it only has jobs
		return &api.HealthVerdict{State: api.HealthOK}
	}
	return worst
}

// isHeldUp reports whether a change won't go on without a repair or an operator.
func isHeldUp(c *api.ChangeVerdict) bool {
	return c.State == api.ChangeBlocked || c.State == api.ChangeAwaitingOperator
}

func servesAnything(s *api.StackStatus) bool {
	serves := func(svc *api.ServiceStatus) bool { return OfService(s, svc).Health.Serving > 0 }
	return slices.ContainsFunc(s.Services, serves)
}

// isDueToOperation reports whether a health blames a service of the stack that is down for an operation on its volume.
func isDueToOperation(s *api.StackStatus, health *api.HealthVerdict) bool {
	name, isOwn := strings.CutPrefix(health.Cause.GetDependency(), s.Stack+"/")
	return isOwn && slices.ContainsFunc(s.Services, func(svc *api.ServiceStatus) bool {
		isDown := svc.Health.GetState() == api.HealthDown
		return svc.Name == name && isDown && svc.Health.Cause.GetCode() == api.CauseOperation
	})
}

// compareHealth returns a positive number if a says more about a stack than b does.
func compareHealth(a, b *api.HealthVerdict) int {
	// A new service is down until its first start, which must not hide the fault of another one.
	if hasFault(a) && b.Cause.GetCode() == api.CauseFirstStart {
		return 1
	}
	if hasFault(b) && a.Cause.GetCode() == api.CauseFirstStart {
		return -1
	}
	return cmp.Or(
		cmp.Compare(slices.Index(Healths, a.State), slices.Index(Healths, b.State)),
		cmp.Compare(weightOf(a.Cause), weightOf(b.Cause)),
		a.Since.AsTime().Compare(b.Since.AsTime()), // a stack is only ok since all of its services are
	)
}

// weightOf ranks the causes of services in the same state, so that a stack names the database and not its clients.
func weightOf(cause *api.VerdictCause) int {
	switch {
	case cause.GetCode() == api.CauseFirstStart, cause.GetCode() == api.CauseRemoved:
		return 0
	case isOrdinary(cause):
		return 1
	case cause.GetCode() == api.CauseDependency:
		return 2
	}
	return 3
}

// ofService returns the cause of a service, which may be nil, as the cause of its stack.
func ofService(cause *api.VerdictCause, name string) *api.VerdictCause {
	if cause == nil {
		return nil
	}
	cause = proto.CloneOf(cause)
	cause.Service = name
	return cause
}

// stackChange returns how the release in a stack's status is going, or else the changes of its services. r is that
// release, or nil if it isn't known.
func stackChange(s *api.StackStatus, r *api.Release) *api.ChangeVerdict {
	ofServices := mostPressingChange(s)
	end := fact{because(api.CauseRelease, rollout.Readable(s.GetReason())), r.GetEndedAt()}
	switch {
	case s.GetStopped() || s.GetRemoved() || s.GetOutcome() == api.OutcomeSucceeded:
		return ofServices
	case s.GetOutcome() == "":
		return openRelease(s, r, ofServices)
	case s.Outcome == api.OutcomePaused || s.Outcome == api.OutcomeNeedsOperator:
		end.cause.Code = api.CausePaused
		return newChange(api.ChangeAwaitingOperator, end)
	case hasRecovered(s, r):
		return ofServices
	case ofServices.State == api.ChangeFailedMixed && ofServices.Cause.GetCode() == api.CauseReload:
		return ofServices // this wasn't undone, even if the release was
	case isRestored(s):
		return newChange(api.ChangeFailedRestored, end)
	}
	return newChange(api.ChangeFailedMixed, end)
}

// pressingChanges has the states of a change, the one that says most about a stack last.
var pressingChanges = []string{
	api.ChangeNone, api.ChangeFailedRestored, api.ChangeQueued, api.ChangeProgressing, api.ChangeFailedMixed,
	api.ChangeAwaitingOperator, api.ChangeBlocked,
}

func mostPressingChange(s *api.StackStatus) *api.ChangeVerdict {
	most := noChange()
	for _, svc := range s.GetServices() {
		change := OfService(s, svc).Change
		order := cmp.Or(
			cmp.Compare(slices.Index(pressingChanges, change.State), slices.Index(pressingChanges, most.State)),
			cmp.Compare(weightOf(change.Cause), weightOf(most.Cause)),
		)
		if order > 0 {
			most = newChange(change.State, fact{ofService(change.Cause, svc.Name), change.Since})
		}
	}
	return most
}

// openRelease returns the change of a stack whose release hasn't ended.
func openRelease(s *api.StackStatus, r *api.Release, ofServices *api.ChangeVerdict) *api.ChangeVerdict {
	cause := because(api.CauseRelease, fmt.Sprintf("release %d is under way", s.GetRelease()))
	switch {
	// This also holds up a release that is queued, so it says more.
	case ofServices.State == api.ChangeBlocked || ofServices.State == api.ChangeAwaitingOperator:
		return ofServices
	case QueuedBehind(s) != 0:
		cause.Text = fmt.Sprintf("release %d is queued behind release %d", s.Release, QueuedBehind(s))
		return newChange(api.ChangeQueued, fact{cause, r.GetCreatedAt()})
	case s.GetPhase() == api.PhaseRollback:
		cause = because(api.CauseRollback, rollout.Readable(s.Reason))
	case ofServices.Cause != nil: // if a service has failed, the release is about to respond
		cause = ofServices.Cause
	}
	return newChange(api.ChangeProgressing, fact{cause, r.GetCreatedAt()})
}

// hasRecovered reports whether a stack runs all that its failed release declared, as it does when a missing image
// arrives later. The release keeps its outcome, but nothing is wrong any more.
func hasRecovered(s *api.StackStatus, r *api.Release) bool {
	if r.GetOutcome() != api.OutcomeFailed {
		return false
	}
	// A step without a state has never begun.
	isLeftOut := func(step *api.ReleaseStep) bool { return step.State == "" || step.Skipped }
	hasFailed := func(svc *api.ServiceStatus) bool { return OfService(s, svc).HasFailed() }
	return !slices.ContainsFunc(r.Steps, isLeftOut) && !slices.ContainsFunc(s.Services, hasFailed)
}

// isRestored reports whether the failed release of a stack was undone, so that no service runs a version of it.
func isRestored(s *api.StackStatus) bool {
	if len(s.Ahead) > 0 {
		return false
	}
	if s.Outcome == api.OutcomeRolledBack {
		return true
	}
	// A release that isn't undone as a whole may have changed nothing else, as when its only rollout is aborted.
	return s.StableRelease != 0 && hasChange(s, api.ChangeFailedRestored) && !hasChange(s, api.ChangeFailedMixed)
}

// hasChange reports whether the change of any service of a stack has a state.
func hasChange(s *api.StackStatus, changeState string) bool {
	return slices.ContainsFunc(s.Services, func(svc *api.ServiceStatus) bool {
		return OfService(s, svc).Change.State == changeState
	})
}
