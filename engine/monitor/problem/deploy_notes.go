package problem

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// examineDeployNotes adds what a deployment says about a service, so that doctor doesn't contradict it.
func (ev *Evidence) examineDeployNotes(s *api.StackStatus, svc *api.ServiceStatus, add func(Finding)) {
	service := subject(KindService, spec.ServiceID(s.Stack, svc.Name))
	// A deployment warns of far fewer failed requests than make a symptom.
	hasSymptom := slices.ContainsFunc(svc.Problems, func(p *api.ServiceProblem) bool { return !p.Note })
	for _, p := range ev.RecentChecks[s.Stack] {
		if p.Service == svc.Name && p.Code == api.SymptomRequestsFailing && !hasSymptom {
			f := service.finding(CodeRequestsWorse, p.Text, p.Advice)
			f.Severity = Note
			add(f)
		}
	}
}
