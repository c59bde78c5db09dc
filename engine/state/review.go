package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// KeepsRegressions is the command set since which the state says which releases have failed requests.
const KeepsRegressions = 14

// RegressionOf returns the mark that a release, which may be nil, has for the service with a name, or nil.
func RegressionOf(r *api.Release, service string) *api.Regression {
	for _, mark := range r.GetRegressions() {
		if mark.Service == service {
			return mark
		}
	}
	return nil
}

// putReview marks a release, and stores whether its service is failing. Repeating the command changes nothing.
func (w *writer) putReview(m *api.PutReview) {
	svc := w.Service(m.GetServiceId())
	if svc == nil {
		return // it was removed meanwhile
	}
	release := w.Release(svc.Stack, m.Release)
	if release != nil && m.Mark != nil && RegressionOf(release, m.Mark.Service) == nil {
		release = shallowRelease(release)
		release.Regressions = append(slices.Clone(release.Regressions), m.Mark)
		w.put(releaseTable, release)
	}
	if !proto.Equal(svc.Failing, m.Failing) {
		svc = shallowService(svc)
		svc.Failing = m.Failing
		w.put(serviceTable, svc)
	}
}
