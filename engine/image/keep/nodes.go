package keep

import (
	"maps"
	"slices"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/state"
)

// OnNodes returns the images that nodes must not remove, sorted.
func OnNodes(v state.View) *api.ListKeptImagesResponse {
	ids := map[string]bool{}  // of images that the engines store
	refs := map[string]bool{} // of images from registries
	var add func(*api.TaskSpec)
	add = func(t *api.TaskSpec) {
		for _, image := range t.GetImages() {
			ids[image.Id] = true
		}
		if t.GetImage() != "" && len(t.Images) == 0 { // a task with stored images pulls nothing
			refs[t.Image] = true
		}
		for _, side := range t.GetSidecars() {
			add(side.Task)
		}
	}
	for _, st := range v.Stacks() {
		for _, svc := range v.ServicesOf(st.Name) {
			add(svc.GetSpec().GetTask())
			add(svc.GetStableSpec().GetTask())       // what a failed rollout returns to
			for _, slot := range v.SlotsOf(svc.Id) { // after a rollout that was superseded, they may have any version
				add(v.Version(svc.Id, slot.Version).GetTask())
			}
		}
		for _, svc := range currentAndPrevious(v, st) {
			add(svc.Task)
		}
	}
	return &api.ListKeptImagesResponse{Ids: slices.Sorted(maps.Keys(ids)), Refs: slices.Sorted(maps.Keys(refs))}
}

// currentAndPrevious returns the services of a stack's current and previous releases. There can be several of each:
// the newest may have failed or be queued, and a rollback skips the releases that failed or only scaled.
func currentAndPrevious(v state.View, st *api.Stack) []*api.ServiceSpec {
	if st.Removed {
		return nil
	}
	all := draft.RollbackTargets(v, st.Name)
	for _, r := range v.Releases(st.Name) {
		isRecent := r.Number+1 >= st.Release // the current release, the one before it, or a later one
		// The stable release is the last one that has succeeded. One without an outcome is queued or in progress.
		if isRecent || r.Number == st.StableRelease || r.Outcome == "" {
			all = append(all, r.GetSpec().GetServices()...)
		}
	}
	return all
}
