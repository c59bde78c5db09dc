package status

import (
	"strings"

	"orch/engine/api"
	"orch/engine/state"
)

// A volume may get its first files from an image, or from a folder of a Compose project. When those files change later,
// the agent doesn't overwrite what tasks may have written. It "holds back" such changes, and reports the files with the
// reason in TaskStatus.stale_files. This file turns those reports into warnings and notes.

// CodeDataKept is the code of the note that a volume keeps its data, although its Compose project has other files.
const CodeDataKept = "data_kept"

// CodeImageFilesHidden is the code of the note that a declared volume hides the changes of a newer image.
const CodeImageFilesHidden = "image_files_hidden"

// staleMount is what a task reports about the volume at one of its mounts.
type staleMount struct {
	task  *api.Task
	mount *api.Mount
	files *api.StaleFiles
}

// staleMounts returns the reports of the service's current tasks, with the first one for each mount and reason.
func (s *summary) staleMounts() (all []staleMount) {
	for _, m := range s.svc.Spec.GetTask().GetMounts() {
		if m.Type != api.MountVolume {
			continue
		}
		reported := map[api.HoldReason]bool{}
		for t := range s.view.EachTaskOf(s.svc.Id) {
			for _, files := range t.Status.GetStaleFiles() {
				if files.Target == m.Target && !reported[files.Hold] && s.hasCurrentFiles(t) {
					reported[files.Hold] = true
					all = append(all, staleMount{t, m, files})
				}
			}
		}
	}
	return all
}

// hasCurrentFiles reports whether a task has the service's version, and either runs or belongs to a job's newest run.
func (s *summary) hasCurrentFiles(t *api.Task) bool {
	isOfNewestRun := t.Run > 0 && t.Run == s.svc.Run.GetNumber() // only a job's tasks have a run
	return t.Version == s.svc.Version && (state.Live(t) || isOfNewestRun)
}

// staleFiles returns a warning about the volumes that hide newer files of the image or the Compose project, or "". Data
// only gets notes: that a developer's database differs from production's is no fault. Neither is it one if a declared
// volume has only started with the image's files.
func (s *summary) staleFiles() (warning string, notes []*api.ServiceProblem) {
	var warnings []string
	var hidden []*api.ServiceProblem
	for _, stale := range s.staleMounts() {
		switch stale.files.Hold {
		case api.HoldReason_HOLD_REASON_DECLARED:
			hidden = append(hidden, s.hiddenFilesNote(stale.mount, stale.files))
		case api.HoldReason_HOLD_REASON_DATA:
			text, advice := DescribeHeld(s.svc.Spec, stale.task.SlotId, stale.mount, stale.files)
			notes = append(notes, &api.ServiceProblem{
				Service: s.svc.Name, Code: CodeDataKept, Text: text, Advice: advice, Note: true,
			})
		default:
			warnings = append(warnings, s.describeStale(stale.task, stale.mount, stale.files))
		}
	}
	// Tasks that 0.1.0 has assigned report nothing, so the releases are compared instead.
	if len(warnings)+len(notes) == 0 {
		notes = s.undeliveredEdits()
	}
	return strings.Join(warnings, "; "), append(notes, hidden...)
}
