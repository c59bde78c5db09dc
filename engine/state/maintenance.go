package state

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// Maintenance is an operator's decision about a host name, not a part of a release. So it is kept with the settings of
// routes, where releases and rollbacks don't change it.

// maintenanceSet is the command set since which agents know maintenance.
const maintenanceSet = 11

// Maintenance returns the maintenance of a host name, or nil.
func (v View) Maintenance(host string) *api.Maintenance {
	for _, m := range v.RouteSettings().GetMaintenance() {
		if m.Host == host {
			return m
		}
	}
	return nil
}

// StacksServing returns the stacks with routes for a host name, sorted. Routes with TLS passthrough don't count,
// because nodes can't answer their requests with a maintenance page. During a release, the routes that it adds count,
// and so do those that its rollback would restore. Otherwise moving a route between services would end its maintenance.
func (v View) StacksServing(host string) (all []string) {
	serves := func(s *api.ServiceSpec) bool {
		return slices.ContainsFunc(s.GetRoutes(), func(r *api.RouteSpec) bool {
			return r.Host == host && spec.SeesRequests(r)
		})
	}
	for _, svc := range find[*api.Service](v, servicesByFeature, withRoutes) {
		if !svc.Removed && serves(svc.Spec) {
			all = append(all, svc.Stack)
		}
	}
	for _, open := range find[*api.Release](v, openReleases, marked) {
		if v.Stack(open.Stack).GetRemoved() {
			continue
		}
		for _, r := range slices.Backward(v.Releases(open.Stack)) {
			if slices.ContainsFunc(r.Spec.GetServices(), serves) {
				all = append(all, open.Stack)
			}
			if r.Outcome == api.OutcomeSucceeded {
				break // no rollback goes further back
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// IgnoringMaintenance returns the names of the nodes that serve routes and are too old for maintenance, sorted.
func (v View) IgnoringMaintenance() (names []string) {
	for _, n := range v.NodesBefore(maintenanceSet) {
		if api.ServesRoutes(n.Labels) && n.Facts != nil { // without facts, it has never connected
			names = append(names, n.Name)
		}
	}
	slices.Sort(names)
	return names
}

func (w *writer) setMaintenance(c *api.SetMaintenance) error {
	m := c.GetMaintenance()
	switch {
	case m.GetHost() == "":
		return refuse(Invalid, "maintenance needs a host name")
	case c.On && len(w.StacksServing(m.Host)) == 0:
		return refuse(NotFound, "there is no route for %q", m.Host)
	}
	all := slices.DeleteFunc(slices.Clone(w.RouteSettings().GetMaintenance()), func(o *api.Maintenance) bool {
		return o.Host == m.Host
	})
	if c.On {
		m = proto.CloneOf(m)
		m.StartedAt = cmp.Or(w.Maintenance(m.Host).GetStartedAt(), w.now) // one in progress keeps its start
		all = append(all, m)
		slices.SortFunc(all, func(a, b *api.Maintenance) int { return strings.Compare(a.Host, b.Host) })
	}
	w.putMaintenance(all)
	return nil
}

// pruneMaintenance ends the maintenance of the host names that have lost their last route.
func (w *writer) pruneMaintenance() {
	before := w.RouteSettings().GetMaintenance()
	left := slices.DeleteFunc(slices.Clone(before), func(m *api.Maintenance) bool {
		return len(w.StacksServing(m.Host)) == 0
	})
	if len(left) < len(before) {
		w.putMaintenance(left)
	}
}

func (w *writer) putMaintenance(all []*api.Maintenance) {
	s := proto.CloneOf(w.RouteSettings())
	if s == nil {
		s = &api.RouteSettings{}
	}
	s.Maintenance, s.Epoch = all, w.index
	w.put(settingsTable, s)
}
