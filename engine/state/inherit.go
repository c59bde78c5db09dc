package state

import (
	"path"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// Two kinds of data are in no volume, so the next task of a slot inherits them from an earlier one on the same node:
//
//   - A VOLUME of the image without a mount is in the task's container. It is copied when a release gives it a volume,
//     and copied back if that release is rolled back to a version without the volume.
//   - A node keeps the changes to a writable config for as long as it has any task of the slot.
//
// Apply doesn't read any of this.

// Inheritance is what a task gets from an earlier one in its slot. The zero value is nothing.
type Inheritance struct {
	From  *api.Task
	Paths []string
}

// InheritedFolders returns the VOLUMEs whose data has to be copied before a task starts.
func (v View) InheritedFolders(t *api.Task) Inheritance {
	earlier := v.earlierTasks(t)
	// A task that has never been ready has served nobody, and may have damaged its data.
	i := lastIndexFunc(earlier, func(old *api.Task) bool { return old.Status.GetReadySince() != nil })
	if i < 0 || v.Node(earlier[i].NodeId) == nil {
		return Inheritance{}
	}
	from := earlier[i]
	paths := filterPaths(v.keptPaths(t), from.Status.ImageVolumes)
	for _, p := range v.pathsGivenUp(t, earlier[i:]) {
		if slices.Contains(from.Status.ImageVolumes, p) || slices.Contains(v.keptPaths(from), p) {
			paths = append(paths, p)
		}
	}
	if len(paths) == 0 {
		return Inheritance{}
	}
	return Inheritance{from, paths}
}

// filterPaths returns the paths that are among some others, which needn't be clean.
func filterPaths(paths, others []string) (common []string) {
	for _, other := range others {
		if p := path.Clean(other); slices.Contains(paths, p) {
			common = append(common, p)
		}
	}
	return common
}

// pathsGivenUp returns the VOLUMEs that had volumes in the last of some tasks that got to start with any, if t returns
// to a version from before that.
func (v View) pathsGivenUp(t *api.Task, earlier []*api.Task) (paths []string) {
	next := v.Version(t.ServiceId, t.Version).GetTask()
	svc := v.Service(t.ServiceId)
	// In a rollback, the operator hasn't chosen to discard the data now, even if that version's playbook says so.
	discards := svc.GetSpec().GetDiscardsImageVolumes() && !IsGoingBack(v.Rollout(svc.RolloutId))
	if next.GetKeepImageVolumes() || discards {
		return nil
	}
	i := lastIndexFunc(earlier, func(old *api.Task) bool { return !old.Hold && len(v.keptPaths(old)) > 0 })
	if i < 0 {
		return nil
	}
	for _, p := range v.keptPaths(earlier[i]) {
		if !slices.ContainsFunc(next.GetMounts(), func(m *api.Mount) bool { return path.Clean(m.Target) == p }) {
			paths = append(paths, p)
		}
	}
	return paths
}

func (v View) keptPaths(t *api.Task) []string {
	return spec.ImageVolumePaths(v.Version(t.ServiceId, t.Version).GetTask())
}

// InheritedFiles returns the writable configs of a task that an earlier one has changed.
func (v View) InheritedFiles(t *api.Task) Inheritance {
	next := v.Version(t.ServiceId, t.Version).GetTask()
	if !spec.HasWritableConfig(next) {
		return Inheritance{}
	}
	for _, old := range slices.Backward(v.earlierTasks(t)) {
		if paths := v.WrittenFilesKept(old, next); len(paths) > 0 && v.Node(old.NodeId) != nil {
			return Inheritance{old, paths}
		}
	}
	return Inheritance{}
}

// WrittenFilesKept returns the configs that a task has changed, and that a task with the spec next would get as they
// are. next may be nil.
func (v View) WrittenFilesKept(t *api.Task, next *api.TaskSpec) (paths []string) {
	for _, p := range t.Status.GetWrittenFiles() {
		before := spec.WritableConfigAt(v.Version(t.ServiceId, t.Version).GetTask(), p)
		if after := spec.WritableConfigAt(next, p); after != nil && after.Digest == before.GetDigest() {
			paths = append(paths, p)
		}
	}
	return paths
}

// earlierTasks returns the tasks of a replica's slot that have got a node before it, oldest first.
func (v View) earlierTasks(t *api.Task) (earlier []*api.Task) {
	if t.Attempt <= 1 || t.Run > 0 || t.Console != nil {
		return nil
	}
	for _, old := range v.TasksIn(t.SlotId) {
		if old.Attempt < t.Attempt && old.NodeId != "" {
			earlier = append(earlier, old)
		}
	}
	return earlier
}

func lastIndexFunc(tasks []*api.Task, matches func(*api.Task) bool) int {
	for i, t := range slices.Backward(tasks) {
		if matches(t) {
			return i
		}
	}
	return -1
}
