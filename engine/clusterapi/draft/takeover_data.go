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

// warnOfDataLeftBehind warns of each stack that loses a route to the draft's, but keeps the data of its volumes.
func (d *Draft) warnOfDataLeftBehind(v state.View) {
	next := d.Release.Spec
	if d.isBlind || len(next.Volumes) == 0 {
		return
	}
	routes := routesOf(next)
	for _, other := range v.Stacks() {
		takesOver := slices.ContainsFunc(routes, func(r *api.RouteSpec) bool { return r.TakeOver == other.Name })
		// A stopped stack gives its routes up unasked. A confined operator needs no rights for that, and so mustn't
		// learn about its volumes.
		replacesStopped := other.Stopped && d.Release.ConfinedTo == "" && hasAnyRoute(v, other.Name, routes)
		if !takesOver && !replacesStopped {
			continue
		}
		if text := dataLeftBehind(v, next, other.Name); text != "" {
			d.warnf("warning: %s %s", text, d.adviceOnDataLeftBehind(other))
		}
	}
}

// hasAnyRoute reports whether a stack has a route for the same requests as one of routes.
func hasAnyRoute(v state.View, stack string, routes []*api.RouteSpec) bool {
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
	return fmt.Sprintf("moving a route moves no data: stack %q starts without what stack %q has in %s.",
		next.Name, other, prose.FirstFew(names))
}

// howToCopyData ends the advice for a renamed stack. A generated password is new in each stack.
const howToCopyData = "copy it from the stopped stack with `orch volume export` and `orch volume import`, and give a " +
	"database the new stack's password if that is generated"

// adviceBeforeRename is for a renamed stack that hasn't been deployed yet.
const adviceBeforeRename = "If you have only renamed the stack, change its name back. To bring the data along, " +
	"deploy with --no-start, " + howToCopyData

// adviceOnDataLeftBehind says what to do by the time that somebody reads the draft's warning.
func (d *Draft) adviceOnDataLeftBehind(other *api.Stack) string {
	if d.isPlan {
		return adviceBeforeRename
	}
	if d.KeepStopped {
		return "To bring the data along before you start it, " + howToCopyData
	}
	undo := fmt.Sprintf("`orch stack stop %s`", d.Release.Stack)
	if other.Stopped {
		undo += fmt.Sprintf(" and `orch stack start %s`", other.Name)
	}
	return fmt.Sprintf("To go back, run %s. To bring the data along instead, %s", undo, howToCopyData)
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
