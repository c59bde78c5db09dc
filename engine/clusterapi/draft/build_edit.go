package draft

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// editBuilds completes an operator's edit of a service: a task or sidecar whose image was set no longer has a build.
// Any other change to a build needs its source, and so is refused.
func editBuilds(before, after *api.ServiceSpec) error {
	oldTasks := map[string]*api.TaskSpec{}
	for _, program := range programsOf(before) {
		oldTasks[program.Name] = program.Task
	}
	for _, program := range programsOf(after) {
		old, task := oldTasks[program.Name], program.Task
		if task == nil {
			continue // validation reports it
		}
		replacesBuild := old.GetBuild() != nil && task.Image != old.Image
		switch {
		case replacesBuild && isNameOfBuild(task.Image, old.Build):
			return fmt.Errorf("%s names a build, not an image in a registry: `orch run` builds it, and "+
				"`orch service rollback` returns to an earlier image", task.Image)
		case replacesBuild:
			task.Build, task.Images = nil, nil
		case !proto.Equal(buildFields(task), buildFields(old)):
			return fmt.Errorf("cannot change the build of %q here: change the playbook, and deploy it with `orch run`",
				program.Name)
		}
	}
	return nil
}

// isNameOfBuild reports whether an image is a build's name, with or without the id that builtName adds.
func isNameOfBuild(image string, build *api.BuildSpec) bool {
	name := spec.BuildName(build)
	return image == name || strings.HasPrefix(image, name+"@")
}

// buildFields returns only the build and the built images of a task, which may be nil.
func buildFields(task *api.TaskSpec) *api.TaskSpec {
	return &api.TaskSpec{Build: task.GetBuild(), Images: task.GetImages()}
}
