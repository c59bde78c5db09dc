package docker

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"orch/agent/image"
	"orch/agent/image/clean"
	"orch/agent/task"
)

// isRestricted reports whether an operator who is limited to stacks has chosen the name of a task's image.
func isRestricted(t *task.Task) bool {
	if t.ImageRights == nil {
		return false
	}
	if len(t.Spec.Images) > 0 {
		return false // it runs a stored image, whose name orch has chosen
	}
	return !slices.Contains(t.ImageRights.Names, t.Spec.Image)
}

// isBuiltName reports whether a name is one that orch gives to built images, on a node or where it builds them.
func isBuiltName(name string) bool {
	name = clean.Name(name) // Docker's classic store ignores a leading "docker.io/"
	return strings.HasPrefix(name, image.Repository) || strings.HasPrefix(name, "localhost/orch/build")
}

// checkImage returns an error unless a task may run the image that Docker currently finds by its name. If Docker
// finds none, and the name may be pulled, the error satisfies isNotFound.
func (r *Runtime) checkImage(ctx context.Context, t *task.Task) error {
	if !isRestricted(t) {
		return nil
	}
	ref := t.Spec.Image
	switch info, err := r.docker().ImageInspect(ctx, ref); {
	case isNotFound(err) && isBuiltName(ref):
		return fmt.Errorf("image %q is not on this node, and its name is never pulled: use build()", ref)
	case err != nil:
		return r.plain(err)
	case !mayRun(ref, namesOf(info.RepoTags, info.RepoDigests), t.ImageRights.Ids):
		return fmt.Errorf("an operator who is limited to stacks may not run %q, which may be another stack's image: "+
			"build the image in this stack, or name one from a registry with its tag", ref)
	}
	return nil
}

// mayRun reports whether a restricted task may run the image that Docker finds by ref. names are all the names of
// that image, and own are the ids of the stored images that the task has a right to.
func mayRun(ref string, names, own []string) bool {
	for _, id := range own {
		if slices.Contains(names, image.Tag(id)) {
			return true
		}
	}
	// An image from a registry stays usable under its own name, even if it is also a stored image. Otherwise a stack
	// could take redis:8 from all others, by pushing it as its own.
	if !isBuiltName(ref) && slices.Contains(names, clean.Name(ref)) {
		return true
	}
	// ref is an id, or one of orch's names. An image without a name may be another stack's that has lost its tag.
	if len(names) == 0 {
		return false
	}
	return !slices.ContainsFunc(names, isBuiltName)
}
