package status

import (
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// raised returns the alerts of the service that are raised, or "".
func (s *summary) raised() string {
	var all []string
	for _, a := range s.svc.Alerts {
		all = append(all, fmt.Sprintf("alert %s: %s", a.Name, a.Reason))
	}
	return strings.Join(all, "; ")
}

// failedOnSchedule returns a warning if the newest run of a job was a scheduled one that failed, or "". No release
// waits for such a run, so nothing else would report it.
func (s *summary) failedOnSchedule() string {
	if s.State != api.ServiceFailed || s.svc.Spec.GetJob().GetSchedule() == "" {
		return ""
	}
	if r := s.svc.Run; r.GetTrigger() != api.TriggerOperator && r.GetOutcome() == api.OutcomeFailed {
		return "its last scheduled run failed: " + s.Reason
	}
	return ""
}

// unkept returns a warning if the service's tasks have data of their own that is deleted with them, or "".
func (s *summary) unkept() string {
	if s.svc.Spec.Mode == api.ModeJob {
		return ""
	}
	for _, t := range s.view.TasksOf(s.svc.Id) {
		if lost := t.Status.GetImageVolumes(); len(lost) > 0 && t.Version == s.svc.Version && state.Live(t) {
			return spec.Unkept(s.view.ReleaseInForce(s.svc.Stack).GetSpec(), s.svc.Spec, lost)
		}
	}
	return ""
}

// unbuilt returns a warning if a global service skips a node only because it has no image for its platform, or "". A
// build that declares its platforms skips the others on purpose.
func (s *summary) unbuilt() string {
	task := s.svc.Spec.GetTask()
	if s.svc.Spec.Mode != api.ModeGlobal || len(spec.StoredImages(task)) == 0 {
		return ""
	}
	for _, build := range spec.Builds(&api.StackSpec{Services: []*api.ServiceSpec{s.svc.Spec}}) {
		if len(build.Spec.Platforms) > 0 {
			return ""
		}
	}
	for _, n := range s.view.Nodes() {
		if platform := spec.MissingPlatform(task, n); platform != "" && n.Availability == api.NodeActive &&
			spec.RuntimeError(n, api.RuntimeDocker) == "" && spec.Fits(s.svc.Spec, n) {
			return fmt.Sprintf("it skips node %s, as no image was built for %s: `orch run` builds one",
				n.Name, platform)
		}
	}
	return ""
}

// mixed returns a warning if the name of the service's image refers to different images on
// different nodes, which happens to images that are in no registry.
func (s *summary) mixed() string {
	image := s.svc.Spec.GetTask().GetImage()
	if image != spec.Tag(image) || len(s.svc.Spec.GetTask().GetImages()) > 0 { // the release names exact content
		return ""
	}
	on, arch := map[string][]string{}, map[string]*api.TaskStatus{}
	differ := false
	for _, t := range s.view.TasksOf(s.svc.Id) {
		n, id := s.node(t.NodeId), t.Status.GetImageId()
		if id == "" || n == nil || t.Version != s.svc.Version || !state.Live(t) {
			continue
		}
		on[id] = append(on[id], n.Name)
		// An image has a different id for each architecture.
		a := n.GetFacts().GetArch()
		differ = differ || arch[a] != nil && !isSameImage(arch[a], t.Status)
		arch[a] = t.Status
	}
	if !differ {
		return ""
	}
	var all []string
	for id, nodes := range on {
		slices.Sort(nodes)
		all = append(all, id+" on "+strings.Join(slices.Compact(nodes), ", "))
	}
	slices.Sort(all)
	return fmt.Sprintf("its tasks run different images named %s: %s; push it to a registry, or load the same one "+
		"on each node and run `orch service restart %s`", image, strings.Join(all, "; "), s.svc.Id)
}

// isSameImage reports whether two tasks run one image, which has a different id in each of Docker's image stores.
func isSameImage(a, b *api.TaskStatus) bool {
	return a.ImageId == b.ImageId || a.ImageContent != 0 && a.ImageContent == b.ImageContent
}
