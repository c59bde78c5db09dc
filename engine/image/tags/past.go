package tags

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// HasHad reports whether any release of a stack has declared the image that a tag, as the playbook has it, and a digest
// name. If the stack doesn't run that image, it has failed there, was rolled back or was replaced. The releases that
// are no longer kept count too, as far as Stack.past_images remembers them.
func HasHad(v state.View, stack, tag, digest string) bool {
	if slices.Contains(v.Stack(stack).GetPastImages(), tag+"@"+digest) {
		return true
	}
	return slices.ContainsFunc(v.Releases(stack), func(r *api.Release) bool { return Declares(r, tag, digest) })
}

// Declares reports whether a program of a release has the image that a tag, as the playbook has it, and a digest name.
func Declares(r *api.Release, tag, digest string) bool {
	return slices.ContainsFunc(spec.Programs(r.Spec).Services, func(program *api.ServiceSpec) bool {
		return program.Task.GetImage() == tag+"@"+digest
	})
}
