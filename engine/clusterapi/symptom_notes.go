package clusterapi

import (
	"time"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/state"
)

// symptomNotes says what is wrong with the ready tasks of a list. It caches what it has read about their services.
//
// A symptom is something that a node has noticed although the task is ready, such as a closed port.
type symptomNotes struct {
	view     state.View
	now      time.Time
	problems map[string][]*api.ServiceProblem // by service
	failing  map[string]map[string]bool       // by service: the tasks whose requests fail

	// Tasks come sorted by service, so it is enough to remember the last result of hasSymptoms.
	lastService     string
	lastHasSymptoms bool
}

func newSymptomNotes(v state.View, now time.Time) *symptomNotes {
	return &symptomNotes{
		view: v, now: now, problems: map[string][]*api.ServiceProblem{}, failing: map[string]map[string]bool{},
	}
}

// of returns what is wrong with a ready task on node n, which may be nil, or "".
func (s *symptomNotes) of(t *api.Task, n *api.Node) string {
	if !state.Ready(t) || !state.Wanted(t) {
		return ""
	}
	for _, symptom := range n.GetFacts().GetSymptoms() {
		if symptom.Task == t.Id && symptom.Kind != api.SymptomRequestsFailing {
			return status.TaskProblem(s.view.Service(t.ServiceId), symptom).Text
		}
	}
	for _, p := range s.serviceProblems(t) {
		isFailing := p.Code == api.SymptomRequestsFailing && s.failing[t.ServiceId][t.Id]
		if p.Slot == t.SlotId || isFailing {
			return p.Text
		}
	}
	return ""
}

// serviceProblems returns the problems of a task's service. Finding them reads all of its tasks, so that is only done
// if this task has restarted often, or a node reports symptoms of the service.
func (s *symptomNotes) serviceProblems(t *api.Task) []*api.ServiceProblem {
	if all, isCached := s.problems[t.ServiceId]; isCached {
		return all
	}
	if t.Attempt <= status.RestartNotice && !s.hasSymptoms(t.ServiceId) {
		return nil
	}
	svc := s.view.Service(t.ServiceId)
	all := status.Service(s.view, svc, s.now).Problems
	s.problems[t.ServiceId] = all
	s.failing[t.ServiceId] = status.FailingTasks(s.view, svc)
	return all
}

func (s *symptomNotes) hasSymptoms(service string) bool {
	if service != s.lastService {
		s.lastService = service
		s.lastHasSymptoms = len(s.view.NodesWithSymptoms(service)) > 0
	}
	return s.lastHasSymptoms
}
