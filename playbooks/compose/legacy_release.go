// Legacy: the services that 0.1.0 (2a761d3) has deployed.
//
// 0.1.0 gave some keys another meaning than they have under Compose. As in legacy_builds.go, a deployed service keeps
// that translation for as long as it gives the tasks that are deployed. A service with the corrected one has a label,
// because the translation of 0.1.0 would hide an edit of such a key. Services from Swarm or from flags don't mean what
// Compose would, so they always keep it.

package compose

import (
	"cmp"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// correctedLabel is the label of a service that has the corrected translation.
const correctedLabel, correctedValue = spec.ComposeSemanticsLabel, "2"

// CorrectedSet is the command set since which engines can evaluate the corrected translation.
const CorrectedSet = 12

// findReleased sets Released and Unchanged for a first import.
func (t *Target) findReleased() {
	for _, s := range t.Stack.GetServices() {
		// A rollback to the translation of 0.1.0 keeps the volumes of VOLUMEs, which that translation would drop.
		if s.Labels[correctedLabel] == "" && len(spec.ImageVolumePaths(s.Task)) == 0 {
			t.Released = append(t.Released, s.Name)
		}
	}
	t.Unchanged = t.Stack != nil && len(t.Released) == len(t.Stack.Services)
}

// isReleased reports whether the tasks of a service, or of a sidecar's service, keep the translation of 0.1.0.
func (im *importer) isReleased(s *service) bool {
	t := &im.options.Target
	s = cmp.Or(im.byName[s.host], s)
	return im.project.Swarm || t.OldEngines || slices.Contains(t.Released, s.as)
}

// defersTask reports whether a correction that replaces the tasks of a service has to wait. If so, it notes what that
// means for a key, unless what is empty.
func (im *importer) defersTask(s *service, at []string, what string) bool {
	if !im.isReleased(s) {
		return false
	}
	im.noteDeferred(at, what, "the next change of the service's image or environment")
	return true
}

// defersStack is like defersTask, for a correction that replaces no task.
func (im *importer) defersStack(at []string, what string) bool {
	if t := &im.options.Target; im.project.Swarm || !t.OldEngines && !t.Unchanged {
		return im.project.Swarm
	}
	im.noteDeferred(at, what, "the stack's next change")
	return true
}

func (im *importer) noteDeferred(at []string, what, until string) {
	switch {
	case what == "":
	case im.project.Swarm:
		im.note(at, "%s", what)
	case im.options.Target.OldEngines:
		im.note(at, "%s, because the cluster runs an earlier version of orch: run `orch upgrade` first", what)
	default:
		im.note(at, "%s, as an earlier version of orch deployed it; that ends with %s", what, until)
	}
}

// markCorrected labels a service that is deployed with the corrected translation.
func (im *importer) markCorrected(s *service) {
	if im.options.Deploy && s.host == "" && !im.isReleased(s) {
		s.setLabel(correctedLabel, correctedValue)
	}
}

func (s *service) setLabel(name, value string) {
	labels, _ := s.args["labels"].(dict)
	labels = slices.DeleteFunc(labels, func(p part) bool { return p.key == text(name) })
	s.args["labels"] = append(labels, part{key: text(name), value: text(value)})
}

// hasSameTasks reports whether a service would keep its tasks from one stack to the next.
func hasSameTasks(old, next *api.StackSpec, name string) bool {
	was, is := spec.Find(old.Services, name), spec.Find(next.Services, name)
	return was != nil && is != nil && spec.Version(was.Task) == spec.Version(is.Task)
}
