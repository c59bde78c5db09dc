package status

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/prose"
)

// A node names a task if nearly all requests to it fail while another task of its version serves. That node is the one
// that receives the requests, which needn't be the task's own.

// FailingTasks returns the ids of a service's tasks whose requests fail, on their own or with their whole version.
func FailingTasks(v state.View, svc *api.Service) map[string]bool {
	byKind, _ := currentSymptoms(v, svc)
	failing := map[string]bool{}
	for _, t := range v.TasksOf(svc.Id) {
		if isFailing(t, byKind[api.SymptomRequestsFailing]) {
			failing[t.Id] = true
		}
	}
	return failing
}

// isFailing reports whether some symptom of failing requests covers a task.
func isFailing(t *api.Task, failing []*api.Symptom) bool {
	return slices.ContainsFunc(failing, func(symptom *api.Symptom) bool {
		if isOfVersion(symptom) {
			return symptom.Version == t.Version
		}
		return symptom.Task == t.Id
	})
}

func isOfVersion(symptom *api.Symptom) bool { return symptom.Task == "" }

// mayExplain reports whether symptoms such as a closed port may be why requests fail. One task's closed port doesn't
// explain another task's failures.
func mayExplain(found, failing []*api.Symptom) bool {
	return slices.ContainsFunc(failing, func(effect *api.Symptom) bool {
		isOfSameTask := func(cause *api.Symptom) bool { return cause.Task == effect.Task }
		return isOfVersion(effect) || slices.ContainsFunc(found, isOfSameTask)
	})
}

// failingTasksProblem returns the problem that requests through some nodes fail at single tasks.
func (s *summary) failingTasksProblem(symptoms []*api.Symptom, nodes []string) *api.ServiceProblem {
	slots := slotsWithSame(symptoms[0], symptoms)
	text := fmt.Sprintf("%d of the last %d requests to %s through %s have failed",
		sum(symptoms, (*api.Symptom).GetCount), sum(symptoms, (*api.Symptom).GetRequests),
		prose.FirstFew(slots), prose.FirstFew(nodes))
	isServing := func(t *api.Task) bool { return state.Serving(t) && !isFailing(t, symptoms) }
	advice := fmt.Sprintf("read `orch logs %s --since 5m`", s.view.Task(symptoms[0].Task).SlotId)
	if slices.ContainsFunc(s.view.TasksOf(s.svc.Id), isServing) {
		text += ", while requests to another task have succeeded"
		// Tasks take turns, so a client that alternates between reads and writes may send all writes to one of them.
		advice = "the cause is unknown: the task may be at fault, or may get the requests that would fail on " +
			"any task, such as writes; " + advice
	}
	if !CanAbort(s.view.Rollout(s.svc.RolloutId)) { // a restart would supersede a rollout in progress
		advice += fmt.Sprintf("; if the fault is in the task, run `orch service restart %s`", s.svc.Id)
	}
	return &api.ServiceProblem{
		Service: s.svc.Name, Code: api.SymptomRequestsFailing, Since: s.failingSince(symptoms),
		Text: text + ": " + symptoms[0].LastFailure, Advice: advice,
	}
}
