package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// fullWarning returns "SYMPTOM; OTHERS; MAINTENANCE", without the parts that are empty. OtherWarning is its inverse.
func fullWarning(s *api.ServiceStatus, others ...string) string {
	all := slices.Concat([]string{Symptom(s)}, others, []string{s.Maintenance})
	return strings.Join(slices.DeleteFunc(all, func(text string) bool { return text == "" }), "; ")
}

// Symptom returns the part of a service's warning that says why its clients fail, or "".
func Symptom(s *api.ServiceStatus) string {
	if i := slices.IndexFunc(s.Problems, func(p *api.ServiceProblem) bool { return !p.Note }); i >= 0 {
		return s.Problems[i].Text
	}
	return ""
}

// OtherWarning returns a service's warning without the parts that have their own fields.
func OtherWarning(s *api.ServiceStatus) string {
	rest := s.Warning
	// Package clusterapi puts the problem of the next start in front of the full warning.
	for _, part := range []string{s.NextStart.GetProblem(), Symptom(s)} {
		rest = strings.TrimPrefix(strings.TrimPrefix(rest, part), "; ")
	}
	return strings.TrimSuffix(strings.TrimSuffix(rest, s.Maintenance), "; ")
}

const onlySurgeWarning = "none of its regular tasks is ready, so its rollout's new ones get all requests"

// firstWarning returns the first of these warnings that applies to the service, or "".
func (s *summary) firstWarning() string {
	if s.closed.text != "" {
		return s.closedPortsWarning()
	}
	return cmp.Or(
		s.alertWarning(),
		s.noRoomWarning(),
		s.outdatedAgentsWarning(),
		s.mixedImagesWarning(),
		s.missingPlatformWarning(),
		s.unkeptDataWarning(),
		s.failedOnSchedule(),
	)
}

func (s *summary) closedPortsWarning() string {
	if s.obstacle == closedPort {
		return "" // it would repeat the reason
	}
	return s.closed.text
}

// alertWarning returns the alerts of the service that are raised, or "".
func (s *summary) alertWarning() string {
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

// unkeptDataWarning returns a warning if the image keeps data at paths where the service mounts nothing, or "". That
// data is deleted with each task.
func (s *summary) unkeptDataWarning() string {
	if s.svc.Spec.Mode == api.ModeJob {
		return ""
	}
	for _, t := range s.view.TasksOf(s.svc.Id) {
		if lost := t.Status.GetImageVolumes(); len(lost) > 0 && t.Version == s.svc.Version && state.Live(t) {
			return spec.UnmountedDataHint(s.view.ReleaseInForce(s.svc.Stack).GetSpec(), s.svc.Spec, lost)
		}
	}
	return ""
}

// missingPlatformWarning returns a warning if a global service skips a node only because it has no image for its
// platform, or "". A build that declares its platforms skips the others on purpose.
func (s *summary) missingPlatformWarning() string {
	task := s.svc.Spec.GetTask()
	// Stored images are those that the cluster keeps itself, one for each platform.
	if s.svc.Spec.Mode != api.ModeGlobal || len(spec.StoredImages(task)) == 0 {
		return ""
	}
	for _, build := range spec.Builds(&api.StackSpec{Services: []*api.ServiceSpec{s.svc.Spec}}) {
		if len(build.Spec.Platforms) > 0 {
			return ""
		}
	}
	for _, n := range s.view.Nodes() {
		platform := spec.MissingPlatform(task, n)
		if platform == "" || n.Availability != api.NodeActive {
			continue
		}
		if spec.RuntimeError(n, api.RuntimeDocker) == "" && spec.Fits(s.svc.Spec, n) {
			return fmt.Sprintf("it skips node %s, as no image was built for %s: `orch run` builds one",
				n.Name, platform)
		}
	}
	return ""
}

// mixedImagesWarning returns a warning if the name of the service's image refers to different images on
// different nodes, which happens to images that are in no registry.
func (s *summary) mixedImagesWarning() string {
	image := s.svc.Spec.GetTask().GetImage()
	if image != spec.WithoutDigest(image) || len(s.svc.Spec.GetTask().GetImages()) > 0 { // the release names exact content
		return ""
	}
	nodesByImage := map[string][]string{}
	lastByArch := map[string]*api.TaskStatus{}
	differ := false
	for _, t := range s.view.TasksOf(s.svc.Id) {
		if t.Version != s.svc.Version || !state.Live(t) {
			continue
		}
		n := s.node(t.NodeId)
		id := t.Status.GetImageId()
		if n == nil || id == "" {
			continue
		}
		nodesByImage[id] = append(nodesByImage[id], n.Name)
		// An image has a different id for each architecture, so only tasks on the same one are compared.
		arch := n.GetFacts().GetArch()
		if other := lastByArch[arch]; other != nil && !isSameImage(other, t.Status) {
			differ = true
		}
		lastByArch[arch] = t.Status
	}
	if !differ {
		return ""
	}
	var all []string
	for id, nodes := range nodesByImage {
		slices.Sort(nodes)
		all = append(all, id+" on "+strings.Join(slices.Compact(nodes), ", "))
	}
	slices.Sort(all)
	return fmt.Sprintf("its tasks run different images named %s: %s; push it to a registry, or load the same one "+
		"on each node and run `orch service restart %s`", image, strings.Join(all, "; "), s.svc.Id)
}

// isSameImage reports whether two tasks run one image, which has a different id in each of Docker's image stores.
func isSameImage(a, b *api.TaskStatus) bool {
	return a.ImageId == b.ImageId || (a.ImageContent != 0 && a.ImageContent == b.ImageContent)
}
