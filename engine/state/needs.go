package state

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// Needs returns the services that one depends on, and the service that it runs near.
func (v View) Needs(svc *api.Service) (all []*api.Service) {
	var names []string
	for _, d := range svc.Spec.GetDependsOn() {
		names = append(names, d.Service)
	}
	if anchor := svc.Spec.GetPlacement().GetNear(); anchor != "" {
		names = append(names, anchor)
	}
	for _, name := range names {
		if other := v.Service(spec.ServiceID(svc.Stack, name)); other != nil {
			all = append(all, other)
		}
	}
	return all
}

// AllNeeds returns the services that one needs directly or through others, the nearest first. An API between a site
// and its database may pass on the errors, and still look healthy.
func (v View) AllNeeds(svc *api.Service) []*api.Service {
	all := []*api.Service{svc}
	for i := 0; i < len(all); i++ {
		for _, other := range v.Needs(all[i]) {
			if !slices.Contains(all, other) {
				all = append(all, other)
			}
		}
	}
	return all[1:]
}
