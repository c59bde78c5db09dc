package access

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/lazyregexp"
)

// A node's Docker has the images that were built for all stacks. An operator who is limited to stack blog could name
// the id of an image of stack shop, and read its code. MayRunImages refuses what the engine can recognize. In addition,
// each assignment tells the node which built images the task may run: the names that an unlimited operator has chosen,
// and the ids of the operator's own images.
//
// A release is confined if a limited operator has given its playbook. Release.ConfinedTo then names the holder of the
// allowance: that operator, its login role or its trust rule.

// needsRights matches the names that may stand for a built image: orch's own tags, and ids. For other names, the rights
// stay empty, which keeps assignments small. The node checks those names all the same.
var needsRights = lazyregexp.New(`^localhost/orch/|^(sha256:)?[0-9a-f]+$`)

// ImageRights returns which built images a task of a stack may name, or nil if it may name all. Its node checks that,
// as only Docker knows what a name stands for.
func ImageRights(v state.View, stack string, task *api.TaskSpec) *api.ImageRights {
	releases := v.Releases(stack)
	holder := lastHolder(releases)
	if holder == "" {
		return nil
	}
	rights := &api.ImageRights{}
	needsIDs := false
	for _, name := range imageNames(&api.StackSpec{Services: []*api.ServiceSpec{{Task: task}}}) {
		if !needsRights.MatchString(name) {
			continue
		}
		if isChosenWithoutLimit(v, releases, name) {
			rights.Names = append(rights.Names, name)
		} else {
			needsIDs = true
		}
	}
	if needsIDs {
		rights.Ids = ownImageIDs(v, stack, holder)
	}
	return rights
}

// lastHolder returns the holder of the allowance that the newest confined release was confined to, or "" if there is no
// such release. Earlier releases count, because a task may outlive the release that started it.
func lastHolder(releases []*api.Release) string {
	for _, r := range slices.Backward(releases) {
		if r.ConfinedTo != "" {
			return r.ConfinedTo
		}
	}
	return ""
}

// ownImageIDs returns the ids of the images that were built for a stack, or for another stack of its holder.
func ownImageIDs(v state.View, stack, holder string) (ids []string) {
	patterns, holderExists := v.HolderStacks(holder)
	for _, image := range v.Images() {
		// A holder that was removed has no patterns, which Covers would take for no limit.
		if image.Stack == stack || (holderExists && Covers(patterns, image.Stack)) {
			ids = append(ids, image.Id)
		}
	}
	return ids
}

// imageNames returns the names of the images of a stack's services and their sidecars.
func imageNames(s *api.StackSpec) (names []string) {
	for _, svc := range spec.Programs(s).Services {
		names = append(names, svc.Task.GetImage())
	}
	return names
}

// isChosenWithoutLimit reports whether an operator who isn't limited to stacks has put the name of an image into one of
// a stack's releases: with a playbook, or with an update of a service, which leaves the stack confined.
func isChosenWithoutLimit(v state.View, releases []*api.Release, name string) bool {
	hasName := func(r *api.Release) bool { return slices.Contains(imageNames(r.Spec), name) }
	if slices.ContainsFunc(releases, func(r *api.Release) bool { return r.ConfinedTo == "" && hasName(r) }) {
		return true
	}
	// An update copies the other services from the release before it, so its author has only chosen the names that are
	// new. For the oldest release that is stored, it isn't known which those are.
	first := slices.IndexFunc(releases, hasName)
	if first <= 0 {
		return false
	}
	isUpdate := releases[first].CausePhrase.GetCode() == phrase.Update("", "").Code
	return isUpdate && isByUnlimited(v, releases[first])
}

// isByUnlimited reports whether a release is known to be from an operator who isn't limited to stacks.
func isByUnlimited(v state.View, r *api.Release) bool {
	if o := v.Operator(r.By); o != nil {
		return len(o.Stacks) == 0 && o.Role != api.RoleView
	}
	// Whoever uses an engine's socket is recorded as root@NODE. If the release is confined to that very name, it was a
	// limited operator who was only called so, and has been removed since.
	node, isLocal := strings.CutPrefix(r.By, "root@")
	return isLocal && v.NodeNamed(node) != nil && r.By != r.ConfinedTo
}
