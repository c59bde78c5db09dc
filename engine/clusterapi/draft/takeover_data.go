package draft

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/prose"
)

// A stack with a new name is a new stack. If it takes the old one's routes over, users get a site without its data.

// takeoverDataWarnings warns of each stack that loses a route to next, but keeps the data of next's volumes.
func takeoverDataWarnings(v state.View, next *api.StackSpec) (all []string) {
	var others []string
	for _, r := range routesOf(next) {
		if r.TakeOver != "" && !slices.Contains(others, r.TakeOver) {
			others = append(others, r.TakeOver)
		}
	}
	for _, other := range others {
		if text := dataLeftBehind(v, next, other); text != "" {
			all = append(all, "warning: "+text)
		}
	}
	return all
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
	return fmt.Sprintf("moving a route moves no data: stack %q starts without what stack %q has in %s. If you have "+
		"only renamed the stack, change its name back, or stop it and copy the data with `orch volume export` and "+
		"`orch volume import`", next.Name, other, prose.FirstFew(names))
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
