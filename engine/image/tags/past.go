package tags

import (
	"slices"

	"orch/engine/spec"
	"orch/engine/state"
)

// HasHad reports whether any release of a stack has declared the image that a tag, as the playbook has it, and a digest
// name. If the stack doesn't run that image, it has failed there, was rolled back or was replaced. The releases that
// are no longer kept count too, as far as Stack.past_images remembers them.
func HasHad(v state.View, stack, tag, digest string) bool {
	image := tag + "@" + digest
	if slices.Contains(v.Stack(stack).GetPastImages(), image) {
		return true
	}
	for _, r := range v.Releases(stack) {
		for _, program := range spec.Programs(r.Spec).Services {
			if program.Task.GetImage() == image {
				return true
			}
		}
	}
	return false
}
