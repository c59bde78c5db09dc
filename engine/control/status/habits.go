package status

import (
	"cmp"
	"fmt"
	"slices"

	"orch/engine/api"
)

// habitKinds are the symptoms of requests that fare worse than the service's earlier ones, short of an outage.
var habitKinds = []string{api.SymptomRequestsUnreliable, api.SymptomResponsesChanged, api.SymptomRequestsSlow}

// habitProblem returns the note for symptoms of one of those kinds. Each node compares with its own earlier requests,
// so they can't be added up, and it describes the largest.
func (s *summary) habitProblem(symptoms []*api.Symptom) *api.ServiceProblem {
	largest := slices.MaxFunc(symptoms, func(a, b *api.Symptom) int { return cmp.Compare(a.Count, b.Count) })
	p := &api.ServiceProblem{
		Service: s.svc.Name, Code: largest.Kind, Note: true, Since: earliestStart(symptoms),
		Text: fmt.Sprintf("%d of the last %d requests through %s %s",
			largest.Count, largest.Requests, s.nodeThatReports(largest), largest.Text),
	}
	if len(symptoms) > 1 {
		p.Text += fmt.Sprintf("; %d nodes see such a change", len(symptoms))
	}
	advice := FailureAdvice(s.view, s.svc, s.now)
	switch largest.Kind {
	case api.SymptomRequestsUnreliable:
		if largest.LastFailure != "" {
			p.Text += "; the last failure: " + largest.LastFailure
		}
		p.Advice = "the cause is unknown, and may be a service that only some requests need; " + advice
	case api.SymptomRequestsSlow:
		p.Advice = "the cause is unknown, and may be a service that it calls: `orch top " + s.svc.Stack +
			"` shows whether one is busy; " + advice
	default: // the responses have changed
		p.Advice = "open the site to see whether it works, as a crawler can cause this too; if it doesn't, " + advice
	}
	return p
}

// nodeThatReports returns the name of the node that has one of the service's symptoms among its facts.
func (s *summary) nodeThatReports(symptom *api.Symptom) string {
	for _, n := range s.view.NodesWithSymptoms(s.svc.Id) {
		if slices.Contains(n.Facts.Symptoms, symptom) {
			return n.Name
		}
	}
	return "one node"
}
