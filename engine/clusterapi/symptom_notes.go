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

	// Tasks come sorted by service, so it is enough to remember the last result of hasSymptoms.
	lastService     string
	lastHasSymptoms bool
}

func newSymptomNotes(v state.View, now time.Time) *symptomNotes {
	return &symptomNotes{view: v, now: now, problems: map[string][]*api.ServiceProblem{}}
}

// of returns what is wrong with a ready task on node n, which may be nil, or "".
func (s *symptomNotes) of(t *api.Task, n *api.Node) string {
	if !state.Ready(t) || !state.Wanted(t) {
		return ""
	}
	for _, symptom := range n.GetFacts().GetSymptoms() {
		if symptom.Task == t.Id {
			return status.TaskProblem(s.view.Service(t.ServiceId), symptom).Text
		}
	}
	for _, p := range s.serviceProblems(t) {
		if p.Slot == t.SlotId || p.Code == api.SymptomRequestsFailing { // failing requests concern all slots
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
	all := status.Service(s.view, s.view.Service(t.ServiceId), s.now).Problems
	s.problems[t.ServiceId] = all
	return all
}

func (s *symptomNotes) hasSymptoms(service string) bool {
	if service != s.lastService {
		s.lastService = service
		s.lastHasSymptoms = len(s.view.NodesWithSymptoms(service)) > 0
	}
	return s.lastHasSymptoms
}
