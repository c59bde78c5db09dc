package simtest_test

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/spec"
)

// routes prints the host names of all routes, with * for those that nodes get.
func (s *session) routes() {
	v := s.State.View()
	for _, svc := range v.RoutedServices() {
		for _, r := range v.ClaimedRoutes(svc) {
			for _, name := range spec.RouteNames(r) {
				mark := "-"
				if slices.ContainsFunc(v.ServedRoutes(svc), func(r *api.RouteSpec) bool {
					return slices.Contains(spec.RouteNames(r), name)
				}) {
					mark = "*"
				}
				fmt.Fprintf(&s.out, "%s %s %s (%s)\n", mark, name, svc.Id, status.HandOver(v, svc, r, name))
			}
		}
	}
}
