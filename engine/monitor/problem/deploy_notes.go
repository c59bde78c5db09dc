package problem

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// examineDeployNotes adds what a deployment says about a service, so that doctor doesn't contradict it.
func (ev *Evidence) examineDeployNotes(s *api.StackStatus, svc *api.ServiceStatus, add func(Finding)) {
	service := subject(KindService, spec.ServiceID(s.Stack, svc.Name))
	addNote := func(code Code, problem, advice string) {
		f := service.finding(code, problem, advice)
		f.Severity = Note
		add(f)
	}
	if ev.OldScripts[service.ID] {
		addNote(CodeScriptsOutdated, "a fix for its scripts is waiting, because it may need a restart",
			"deploy its playbook with --refresh "+svc.Name)
	}
	// A deployment warns of far fewer failed requests than make a symptom.
	hasSymptom := slices.ContainsFunc(svc.Problems, func(p *api.ServiceProblem) bool { return !p.Note })
	for _, p := range ev.RecentChecks[s.Stack] {
		if p.Service == svc.Name && p.Code == api.SymptomRequestsFailing && !hasSymptom {
			addNote(CodeRequestsWorse, p.Text, p.Advice)
		}
	}
}
