package status

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/state"
)

// The review of a release adds up the requests through all nodes, so it can find what is a symptom on none of them.

// hasFailingRelease reports whether the review has found that the version which serves fails nearly all requests.
func hasFailingRelease(v state.View, svc *api.Service) bool {
	if svc.Failing == nil || svc.Failing.Version != svc.Version {
		return false
	}
	return slices.ContainsFunc(v.TasksOf(svc.Id), func(t *api.Task) bool {
		return t.Version == svc.Version && state.Serving(t)
	})
}

// withFailingRelease adds that finding to the problems from symptoms, unless one already says that clients fail.
func (s *summary) withFailingRelease(all []*api.ServiceProblem) []*api.ServiceProblem {
	affectsClients := func(p *api.ServiceProblem) bool { return !p.Note }
	if !hasFailingRelease(s.view, s.svc) || slices.ContainsFunc(all, affectsClients) {
		return all
	}
	if len(all) > 0 { // they name the cause, such as a closed port
		for _, cause := range all {
			markAsOutage(cause, s.svc.Failing.FoundAt)
		}
		return all
	}
	found := s.svc.Failing
	subject := "the new version"
	if rollout.IsRestart(s.view.Release(s.svc.Stack, s.view.Rollout(s.svc.RolloutId).GetRelease())) {
		subject = "the restarted service"
	}
	text := fmt.Sprintf("%s failed %d of %d requests, and hasn't been seen to recover",
		subject, found.Failed, found.Requests)
	if found.LastFailure != "" {
		text += ": " + found.LastFailure
	}
	return []*api.ServiceProblem{{
		Service: s.svc.Name, Code: api.SymptomRequestsFailing, Since: found.FoundAt, Text: text,
		Advice: FailureAdvice(s.view, s.svc, s.now),
	}}
}
