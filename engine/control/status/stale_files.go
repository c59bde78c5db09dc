package status

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/prose"
	"orch/internal/shellwords"
)

// staleFiles returns a warning about each volume that hides newer files of the image or the Compose project, or "".
func (s *summary) staleFiles() string {
	var all []string
	for _, m := range s.svc.Spec.GetTask().GetMounts() {
		if !m.FromImage && !s.svc.Spec.Task.KeepImageVolumes && s.svc.Spec.Labels[spec.CorrectedLabel] == "" {
			continue
		}
		for t := range s.view.EachTaskOf(s.svc.Id) {
			stale := t.Status.GetStaleFiles()
			i := slices.IndexFunc(stale, func(f *api.StaleFiles) bool { return f.Target == m.Target })
			if i >= 0 && t.Version == s.svc.Version && (state.Live(t) || t.Run > 0 && t.Run == s.svc.Run.GetNumber()) {
				all = append(all, s.describeStale(t, m, stale[i]))
				break
			}
		}
	}
	return strings.Join(all, "; ")
}

func (s *summary) describeStale(t *api.Task, m *api.Mount, f *api.StaleFiles) string {
	names := prose.List(f.Names)
	if more := int(f.Count) - len(f.Names); more > 0 {
		names = fmt.Sprintf("%s and %d more", strings.Join(f.Names, ", "), more)
	}
	switch {
	case f.Problem != "":
		return fmt.Sprintf("its files in %s may be outdated (%s): `orch service restart %s` tries again",
			m.Target, f.Problem, s.svc.Id)
	case spec.ProjectVolume(s.view.StackOf(s.svc, t.Version), s.svc.Spec, m) == nil:
		without := spec.WithoutImageVolumes(s.svc.Spec)
		if !m.FromImage {
			without = "remove the mount and " + without
		}
		return fmt.Sprintf("the volume at %s hides the image's changes to %s: if it has no data that you need, %s; "+
			"otherwise update those that aren't data with `orch cp` or `orch exec`, and restart the service",
			m.Target, names, without)
	case m.Files == "":
		return fmt.Sprintf("%s lacks the project's changes to %s; unless a task has changed them too, they arrive "+
			"with the next change of that folder or of the service's image or environment", m.Target, names)
	}
	file := shellwords.Quote(t.SlotId + ":" + path.Join(m.Target, "FILE"))
	return fmt.Sprintf("%s lacks the project's changes to %s, which a task has changed too: fetch the task's version "+
		"with `orch cp %s FILE` and deploy that, or overwrite it with `orch cp FILE %[3]s` and restart the service; "+
		"if one side has deleted it, delete it on the other too", m.Target, names, file)
}
