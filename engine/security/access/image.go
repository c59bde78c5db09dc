package access

import (
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/engine/spec"
	"orch/engine/state"
)

// MayRunImages returns an error if a stack's next release newly names an image that was built for a stack which the
// operator may not change. Docker would find it on a node that has loaded it.
func MayRunImages(v state.View, id ca.Identity, next *api.StackSpec) error {
	if isUnlimited(v, id) {
		return nil
	}
	// A name from an earlier release stays allowed, as an admin may have chosen it. spec.Programs includes the
	// sidecars.
	alreadyNamed := map[string]bool{}
	for _, r := range v.Releases(next.GetName()) {
		for _, svc := range spec.Programs(r.Spec).Services {
			alreadyNamed[svc.Task.GetImage()] = true
		}
	}
	stored := v.Images()
	for _, svc := range spec.Programs(next).Services {
		name := svc.Task.GetImage()
		isBuiltHere := svc.Task.GetBuild() != nil
		if alreadyNamed[name] || isBuiltHere {
			continue
		}
		for _, image := range stored {
			// Several stacks may have built the same image. It is enough if the operator may change one of them.
			isOwn := func(o *api.Image) bool { return o.Id == image.Id && MayChange(v, id, o.Stack) == nil }
			if namesImage(name, image.Id) && !slices.ContainsFunc(stored, isOwn) {
				text := fmt.Sprintf("operator %q may not run %q, which names an image of stack %q: build the image "+
					"in this stack, or name one from a registry with its tag", id.ID, name, image.Stack)
				return connect.NewError(connect.CodePermissionDenied, spec.Problem{Origin: svc.Origin, Text: text})
			}
		}
	}
	return nil
}

// namesImage reports whether Docker may take a name for a stored image: nodes tag those with their ids, and Docker also
// accepts the start of an id.
func namesImage(name, id string) bool {
	digits := strings.TrimPrefix(id, "sha256:")
	if strings.Contains(name, digits) {
		return true
	}
	shortID := strings.TrimPrefix(name, "sha256:")
	return shortID != "" && strings.HasPrefix(digits, shortID)
}
