package status

import (
	"slices"
	"time"

	"orch/engine/advice"
	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/state"
	"orch/internal/prose"
)

// Nodes count requests separately for each version. So all requests to a canary may fail while most clients are served.

// failingVersions returns the sorted versions of a service whose requests fail, at one task or at all.
func failingVersions(v state.View, svc *api.Service) (versions []string) {
	byKind, _ := currentSymptoms(v, svc)
	for _, symptom := range byKind[api.SymptomRequestsFailing] {
		versions = append(versions, symptom.Version)
	}
	if hasFailingRelease(v, svc) {
		versions = append(versions, svc.Version)
	}
	slices.Sort(versions)
	return slices.Compact(versions)
}

// AbortAdvice returns the advice to abort a service's rollout if only the requests to its new version fail, or "".
func AbortAdvice(v state.View, svc *api.Service, now time.Time) string {
	return advice.Text(abortSteps(v, svc, now)...)
}

func abortSteps(v state.View, svc *api.Service, now time.Time) []*api.AdviceStep {
	r := v.Rollout(svc.RolloutId)
	// Aborting an operator's rollback would bring back the version that the operator has rejected.
	if !CanAbort(r) || rollout.IsRevert(r) {
		return nil
	}
	if !slices.Equal(failingVersions(v, svc), []string{r.ToVersion}) {
		return nil
	}
	abort := advice.On(v, now).Offer(advice.Signal(svc.Id, api.SignalAbort), "")
	return advice.If("to withdraw the failing new version", abort...)
}

// countedRequests names the requests that a service's symptoms count, such as "requests to the new version".
func countedRequests(v state.View, svc *api.Service) string {
	failing := failingVersions(v, svc)
	isUncounted := func(t *api.Task) bool { return state.Serving(t) && !slices.Contains(failing, t.Version) }
	r := v.Rollout(svc.RolloutId)
	switch {
	case !slices.ContainsFunc(v.TasksOf(svc.Id), isUncounted):
		return "requests"
	case len(failing) > 1:
		return "requests to versions " + prose.List(failing)
	case rollout.IsRevert(r): // it goes to an older version, so "new" and "old" would mislead
		return "requests to version " + failing[0]
	case failing[0] == r.GetToVersion():
		return "requests to the new version"
	case failing[0] == r.GetFromVersion():
		return "requests to the old version"
	}
	return "requests to version " + failing[0]
}
