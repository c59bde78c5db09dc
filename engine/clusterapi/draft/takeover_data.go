package draft

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/prose"
)

// A stack with a new name is a new stack. If it takes the old one's routes over, users get a site without its data.

// findDataLeftBehind adds a risk for each stack that loses a route to the draft's, but keeps the data of its volumes.
func (d *Draft) findDataLeftBehind(v state.View) {
	next := d.Release.Spec
	if d.isBlind || d.KeepStopped || len(next.Volumes) == 0 {
		return
	}
	routes := routesOf(next)
	if !v.Stack(next.Name).GetStopped() {
		// The routes that it has already were accepted before, even if some volume has never been created.
		routes = filter(routes, func(r *api.RouteSpec) bool { return !hasAnyRoute(v, next.Name, r) })
	}
	for _, other := range v.Stacks() {
		takesOver := slices.ContainsFunc(routes, func(r *api.RouteSpec) bool { return r.TakeOver == other.Name })
		// A stopped stack gives its routes up unasked. A confined operator needs no rights for that, and so mustn't
		// learn about its volumes.
		replacesStopped := other.Stopped && d.Release.ConfinedTo == "" && hasAnyRoute(v, other.Name, routes...)
		if !takesOver && !replacesStopped {
			continue
		}
		if text := dataLeftBehind(v, next, other.Name); text != "" {
			d.addRisk(api.RiskSecondStack, text)
		}
	}
}

// findUnusedFormerVolumes adds a risk for each new volume whose data a node has under a former name, if it can't adopt
// that. Only a volume that keeps its data on one node has the rows that an adoption needs.
func (d *Draft) findUnusedFormerVolumes(v state.View, old *api.StackSpec) {
	for _, vol := range d.Release.Spec.Volumes {
		if d.isBlind || spec.IsLocal(vol) || spec.DeclaredVolume(old, vol.Name) != nil {
			continue
		}
		for _, name := range vol.Formerly {
			if slices.ContainsFunc(v.Nodes(), func(n *api.Node) bool { return spec.ListsVolume(n, name) }) {
				d.addRisk(api.RiskEmptyData, fmt.Sprintf("Volume %s wouldn't get the data in the Docker volume %s. To "+
					"use that, declare it as external, with that name.", vol.Name, name))
			}
		}
	}
}

// hasAnyRoute reports whether a stack has a route for the same requests as one of routes.
func hasAnyRoute(v state.View, stack string, routes ...*api.RouteSpec) bool {
	for _, theirs := range routesOf(&api.StackSpec{Services: presentSpecs(v, stack)}) {
		if slices.ContainsFunc(routes, func(r *api.RouteSpec) bool { return spec.RouteClash(r, theirs) != "" }) {
			return true
		}
	}
	return false
}

// dataLeftBehind says which volumes of next would start empty, while another stack has data under their names. It
// returns "" if there are none.
func dataLeftBehind(v state.View, next *api.StackSpec, other string) string {
	ours, theirs := volumesWithData(v, next.Name), volumesWithData(v, other)
	var names []string
	for _, vol := range next.Volumes {
		if !vol.External && theirs[vol.Name] && !ours[vol.Name] {
			names = append(names, vol.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	// A generated password is new in each stack.
	return fmt.Sprintf("Moving a route moves no data: stack %q starts without what stack %q has in %s. If you have "+
		"only renamed the stack, change its name back. To bring the data along, deploy with --no-start, copy it from "+
		"the stopped stack with `orch volume export` and `orch volume import`, and give a database the new stack's "+
		"password if that is generated.", next.Name, other, prose.FirstFew(names))
}

func volumesWithData(v state.View, stack string) map[string]bool {
	hasData := map[string]bool{}
	for _, row := range v.VolumesOf(stack) {
		if row.Exists && !row.InTrash() {
			hasData[row.Name()] = true
		}
	}
	return hasData
}
