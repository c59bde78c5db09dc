package reconcile

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// hasHeir reports whether the next task of a slot would inherit from an ended one, which its node must then keep.
func (s *service) hasHeir(t *api.Task) bool {
	if len(t.Status.GetImageVolumes()) == 0 && len(t.Status.GetWrittenFiles()) == 0 && !s.hasImageVolumes(t.Version) {
		return false
	}
	tasks := s.view.TasksIn(t.SlotId)
	next := &api.Task{
		ServiceId: t.ServiceId, SlotId: t.SlotId, Version: s.view.Slot(t.SlotId).GetVersion(),
		Attempt: tasks[len(tasks)-1].Attempt + 1, Run: t.Run,
	}
	return s.view.InheritedFolders(next).From == t || s.view.InheritedFiles(next).From == t
}

// takesImageDataBack reports whether a slot returns from volumes for its image's VOLUMEs to a version without them. Its
// next task copies their data, which the older ones must no longer change.
func (s *service) takesImageDataBack(slot *api.Slot, older []*api.Task) bool {
	isWriter := func(t *api.Task) bool { return state.MayRun(t) && s.hasImageVolumes(t.Version) }
	return slices.ContainsFunc(older, isWriter) && !s.hasImageVolumes(slot.Version)
}

func (s *service) hasImageVolumes(version string) bool {
	return len(spec.ImageVolumePaths(s.view.Version(s.svc.Id, version).GetTask())) > 0
}
