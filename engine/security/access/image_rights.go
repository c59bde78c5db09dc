package access

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// needsRights matches the names that a task may need rights for. Other names only get smaller assignments, and are
// checked all the same.
var needsRights = regexp.MustCompile(`^localhost/orch/|^(sha256:)?[0-9a-f]+$`)

// ImageRights returns which built images a task of a stack may name, or nil if it may name all. Its node checks that,
// as only Docker knows what a name stands for.
func ImageRights(v state.View, stack string, task *api.TaskSpec) *api.ImageRights {
	releases, holder := v.Releases(stack), ""
	for _, r := range releases { // a task may outlive the release that started it
		holder = cmp.Or(r.ConfinedTo, holder)
	}
	if holder == "" {
		return nil
	}
	rights, needsIDs := &api.ImageRights{}, false
	for _, name := range imageNames(&api.StackSpec{Services: []*api.ServiceSpec{{Task: task}}}) {
		switch {
		case !needsRights.MatchString(name):
		case isChosenWithoutLimit(v, releases, name):
			rights.Names = append(rights.Names, name)
		default:
			needsIDs = true
		}
	}
	if needsIDs {
		patterns, exists := v.HolderStacks(holder)
		for _, image := range v.Images() {
			if image.Stack == stack || exists && Covers(patterns, image.Stack) {
				rights.Ids = append(rights.Ids, image.Id)
			}
		}
	}
	return rights
}

func imageNames(s *api.StackSpec) (names []string) {
	for _, svc := range spec.Programs(s).Services {
		names = append(names, svc.Task.GetImage())
	}
	return names
}

// isChosenWithoutLimit reports whether an operator who isn't limited to stacks has put the name of an image into one of
// a stack's releases: with a playbook, or with an update of a service, which leaves the stack confined.
func isChosenWithoutLimit(v state.View, releases []*api.Release, name string) bool {
	isNew := true
	for i, r := range releases {
		if !slices.Contains(imageNames(r.Spec), name) {
			continue
		}
		isUpdate := r.CausePhrase.GetCode() == phrase.Update("", "").Code
		if r.ConfinedTo == "" || isNew && i > 0 && isUpdate && isByUnlimited(v, r) {
			return true
		}
		isNew = false
	}
	return false
}

// isByUnlimited reports whether a release is known to be from an operator who isn't limited to stacks.
func isByUnlimited(v state.View, r *api.Release) bool {
	if o := v.Operator(r.By); o != nil {
		return len(o.Stacks) == 0 && o.Role != api.RoleView
	}
	node, isLocal := strings.CutPrefix(r.By, "root@") // whoever uses an engine's socket
	return isLocal && v.NodeNamed(node) != nil && r.By != r.ConfinedTo
}
