package problem

import (
	"cmp"
	"fmt"
	"time"

	"orch/engine/advice"
	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/verdict"
)

// examineOutage adds a finding if a service is down or degraded, or if its own change has failed. While a lack of tasks
// is only worth a note, the note on its stack's change covers it.
func (ev *Evidence) examineOutage(s *api.StackStatus, svc *api.ServiceStatus, add func(Finding)) {
	v, isProblem := verdict.Shortage(s, svc, ev.Now)
	hasOwnFailure := v.NeedsOperator() && !ev.hasReleaseFinding(s)
	switch {
	case isProblem && svc.NextStart.GetProblem() != "": // a sleeping service or a scheduled job lacks no task yet
		service := subject(KindService, spec.ServiceID(s.Stack, svc.Name))
		f := service.finding(CodeServiceUnready, svc.NextStart.Problem, svc.NextStart.Advice).asCause()
		f.Steps = svc.NextStart.Steps
		add(ev.blame(f.criticalIf(v.Health.State == api.HealthDown), v.Health.Cause))
	case status.WarnsOfScheduledRun(svc), verdict.OnlyLacksRoomToGrow(svc) && status.OtherWarning(svc) != "":
		return // the finding about its warning says the same
	case isProblem:
		f := ev.outageFinding(s, svc, v)
		if hasOwnFailure && v.Change.State != api.ChangeFailedRestored {
			f.cause = Subject{} // it would stay failed once that is repaired
		}
		add(f)
	case hasOwnFailure:
		f := ev.serviceFinding(s, svc, v, describeFailure(s, svc))
		add(f.criticalIf(verdict.KeepsFailing(svc)))
	}
}

// outageFinding returns the finding about a service that is down or degraded.
func (ev *Evidence) outageFinding(s *api.StackStatus, svc *api.ServiceStatus, v verdict.Verdict) Finding {
	cause := v.Health.Cause
	f := ev.mentioningRestore(ev.serviceFinding(s, svc, v, describeOutage(svc, v)))
	f.Severity = outageSeverity(s, svc, v)
	if cause.GetCode() == api.CauseTaskSlow && !v.HasServingTask() {
		f.Problem += "; orch keeps sending traffic to the tasks whose checks only time out"
		f.Advice += "; it may be cut off from its network, or waiting for another service such as a database; " +
			"if `orch top " + f.Subject.ID + "` shows that it is overloaded, give it more resources, " +
			"or its health check a longer timeout"
	}
	// A rollout keeps enough tasks serving, and has an event of its own if it fails.
	f.Planned = f.Severity == Warning && hasOpenRollout(svc) && len(svc.Roles) == 0
	f.hasNoEvent = ev.mayOnlyBeSlow(s, v.Health) || ev.lacksData(f.Subject.ID) // the volume has its own event
	f.isStarting = cause.GetCode() == api.CauseStarting
	if cause.GetCode() == api.CauseOperation && ev.isInAcceptedPause(f.Subject.ID) {
		f = f.inPlannedOutage()
	}
	f = ev.blame(f, cause)
	return f.causedBy(cmp.Or(f.cause, ev.nodeInReason(svc)))
}

// firstStartNotice is how long a first start may take without an event. Its release has no deadline.
const firstStartNotice = time.Hour

// mayOnlyBeSlow reports whether a service is in its first start, and so has no clients to lose, and isn't overdue yet.
func (ev *Evidence) mayOnlyBeSlow(s *api.StackStatus, health *api.HealthVerdict) bool {
	isFirstStart := health.Cause.GetCode() == api.CauseFirstStart && isReleasing(s)
	return isFirstStart && ev.Now.Sub(health.Since.AsTime()) < firstStartNotice
}

// serviceFinding returns a warning that a service is unready or failing.
func (ev *Evidence) serviceFinding(
	s *api.StackStatus, svc *api.ServiceStatus, v verdict.Verdict, problem string,
) Finding {
	id := spec.ServiceID(s.Stack, svc.Name)
	service := subject(KindService, id)
	if state.Halted(svc.Rollout) {
		problem = "its rollout " + phrase.Outcome(svc.Rollout.Outcome) + ", and " + problem
	}
	f := service.finding(CodeServiceUnready, problem, "run `orch explain "+id+"`").withLink(service).asCause()
	if v.HasServingTask() && (v.NeedsOperator() || verdict.KeepsFailing(svc)) {
		f.Code = CodeServiceFailing
	}
	// The reason of a halted or failed rollout dates from when it ended. Even if that cause is gone by now, the rollout
	// needs an operator to go on.
	if steps := ev.continuationSteps(s, svc); len(steps) > 0 {
		f = f.withSteps(steps...)
		f.See = Subject{} // a link can't replace this advice
	}
	return f
}

// describeFailure says why the change of a service has failed or halted. After a halt, it first says whether the
// service serves, since the failure of a new task reads like an outage.
func describeFailure(s *api.StackStatus, svc *api.ServiceStatus) string {
	v := verdict.OfService(s, svc)
	why := v.Change.Cause.GetText()
	switch {
	case !state.Halted(svc.Rollout):
		return why
	case v.Health.State == api.HealthOK:
		return "it is still serving: " + why
	}
	return "it is " + verdict.HealthWords(v.Health.State) + ": " + why
}

func describeOutage(svc *api.ServiceStatus, v verdict.Verdict) string {
	why := v.Health.Cause.GetText()
	switch {
	case svc.Mode == api.ModeJob && !verdict.KeepsFailing(svc):
		return "its run can't proceed: " + why
	case svc.Mode == api.ModeJob, v.Health.Cause.GetCode() == api.CauseUnreachable:
		return why
	case svc.OnlySurgeServes:
		return "only the new tasks of its rollout are ready: " + why
	case !v.HasServingTask():
		return "it has no ready task: " + why
	}
	return fmt.Sprintf("only %d of its %d tasks are ready: %s", svc.Ready, svc.Want, why)
}

func outageSeverity(s *api.StackStatus, svc *api.ServiceStatus, v verdict.Verdict) Severity {
	// Tasks whose checks only time out leave a service degraded, although none of them is known to serve.
	servesNothing := v.Health.State == api.HealthDown || !v.HasServingTask()
	isRollingBack := hasOpenRollout(svc) && svc.Rollout.Phase == api.PhaseRollback
	isOnlyStarting := isReleasing(s) && !v.HasFault() && !v.NeedsOperator()
	switch {
	case servesNothing && isOnlyStarting && !isRollingBack:
		return Transient
	case servesNothing || verdict.KeepsFailing(svc):
		return Critical
	case !isOnlyStarting:
		return Warning
	case len(svc.Roles) > 0 && hasOpenRollout(svc) && verdict.UnservedSlots(s, svc) > 1:
		return Warning // an update should only take one of its tasks at a time
	case len(svc.Roles) > 0 || hasOpenRollout(svc):
		return Transient
	}
	return Warning // a release has waited long for a task that it adds, and no deadline ends that
}

func hasOpenRollout(svc *api.ServiceStatus) bool {
	return svc.Rollout != nil && svc.Rollout.Outcome == ""
}

// continuationSteps says how to continue a service's rollout that won't do so by itself.
func (ev *Evidence) continuationSteps(s *api.StackStatus, svc *api.ServiceStatus) []*api.AdviceStep {
	if !state.Halted(svc.Rollout) && ev.hasReleaseFinding(s) {
		return nil // the release's finding has that advice
	}
	if svc.RolloutAdvice != nil {
		return svc.RolloutAdvice.Steps
	}
	if text := legacyRolloutAdvice(s, svc); text != "" {
		return advice.If(advice.OnceFixed, advice.Manual(text))
	}
	return nil
}
