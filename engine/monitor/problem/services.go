package problem

import (
	"fmt"
	"maps"
	"slices"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/spec"
	"orch/engine/verdict"
)

// examineService adds what is wrong with a service now.
func (ev *Evidence) examineService(s *api.StackStatus, svc *api.ServiceStatus, add func(Finding)) {
	id := spec.ServiceID(s.Stack, svc.Name)
	service := subject(KindService, id)
	ev.examineOutage(s, svc, add)
	for _, other := range slices.Sorted(maps.Keys(svc.Conflicts)) {
		problem := fmt.Sprintf("service %s also has %s, so clients may reach the wrong one",
			other, svc.Conflicts[other])
		advice := fmt.Sprintf("unless %s gives it up, deploy %s without it, or run `orch stack stop %[2]s`",
			other, s.Stack)
		add(service.finding(CodeServiceConflict, problem, advice).withLink(service).critical())
	}
	// Clients are still served, so this counts as planned, which delays its event by PlannedNotice.
	if svc.OnlyNode != "" {
		problem := fmt.Sprintf("all of its %d tasks run on node %s, although other nodes could take some",
			svc.Want, svc.OnlyNode)
		add(service.finding(CodeServiceOnOneNode, problem, "run `orch rebalance "+s.Stack+"`").
			withRemedy(RemedyRebalance).planned())
	}
	cause := verdict.OfService(s, svc).Health.Cause
	for _, symptom := range svc.Problems {
		f := symptomFinding(service, symptom)
		if f.Code == CodeRequestsFailing {
			f.lastFailure = ev.lastFailedRequest(id)
			f.Planned = ev.hasOnlyFailedInPause(s.Stack, symptom.Since, f.lastFailure)
		}
		// The other symptoms, such as a lack of memory, name their own cause.
		if cause.GetDependency() != "" && (f.Code == CodeRequestsFailing || f.Code == CodeTaskRestarting) {
			f = ev.blame(f, cause)
		}
		add(f)
	}
	if svc.Maintenance != "" {
		add(service.finding(CodeInMaintenance, svc.Maintenance, "end the maintenance when you are done"))
	}
	if warning := status.OtherWarning(svc); warning != "" {
		advice := "run `orch service inspect " + id + "`"
		if svc.Autoscale != nil {
			advice += ", `orch service scaling " + id + "`"
		} else if svc.Mode == api.ModeJob {
			advice = "run `orch job history " + id + "`"
		}
		f := service.finding(CodeServiceWarning, warning, advice).withLink(service)
		if status.WarnsOfScheduledRun(svc) {
			f = ev.blame(f, cause)
		}
		add(f.criticalIf(verdict.KeepsFailing(svc)))
	}
}

// oftenHarmless are the notes that would make webhooks cry wolf: a limit may be meant to slow a service down, a
// crawler or an export may be all the requests that it has, and its clients may have finished their work.
var oftenHarmless = []Code{
	CodeCPUThrottled, CodeRequestsSlow, CodeRequestsStopped, CodeRequestsUnreliable, CodeResponsesChanged,
}

// symptomFinding returns the finding for a problem that an engine has already worded.
func symptomFinding(service Subject, symptom *api.ServiceProblem) Finding {
	f := service.finding(Code(symptom.Code), symptom.Text, symptom.Advice)
	f.Steps = symptom.Steps
	switch {
	case f.Code == CodeTaskWarning, f.Code == CodeLimitReached, f.Code == CodeJobOverdue:
		// Engines mark these as notes, because they leave the service's health as it is. But they need an operator.
		f.Severity = Warning
	case symptom.Note: // there is no sign that clients fail because of it
		f.Severity = Note
		f.Planned = f.Code == CodeNotListening // its program may be slow to start
		f.hasNoEvent = slices.Contains(oftenHarmless, f.Code)
	default:
		f = f.critical().asCause()
		if f.Code == CodeTaskRestarting && symptom.Since != nil {
			f.firstCrash = symptom.Since.AsTime()
		}
	}
	return f
}
