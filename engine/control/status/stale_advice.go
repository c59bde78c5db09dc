package status

import (
	"fmt"
	"path"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/prose"
	"orch/internal/shellwords"
)

func (s *summary) describeStale(t *api.Task, m *api.Mount, f *api.StaleFiles) string {
	stack := s.view.StackOf(s.svc, t.Version)
	switch {
	// The agent couldn't compare or deliver the files.
	case f.Problem != "":
		return fmt.Sprintf("its files in %s may be outdated (%s): `orch service restart %s` tries again",
			m.Target, f.Problem, s.svc.Id)
	// The files are from the image, not from a project's folder.
	case spec.ProjectVolume(stack, s.svc.Spec, m) == nil:
		advice := spec.ImageVolumesOptOut(s.svc.Spec) // such as "set keep_image_volumes = False"
		// That setting doesn't remove a mount that the playbook declares itself.
		if !m.FromImage {
			advice = "remove the mount and " + advice
		}
		return fmt.Sprintf("the volume at %s hides the image's changes to %s: if it has no data that you need, %s; "+
			"otherwise update those that aren't data with `orch cp` or `orch exec`, and restart the service",
			m.Target, staleNames(f), advice)
	// The volume was declared before releases delivered edits (see legacy_folders.go).
	case !spec.DeliversEdits(stack, m.Source):
		return fmt.Sprintf("%s lacks the project's changes to %s; the next change of that folder or of the service's "+
			"image or environment delivers them, and names any that it holds back", m.Target, staleNames(f))
	}
	text, advice := DescribeHeld(s.svc.Spec, t.SlotId, m, f)
	return text + ": " + advice
}

func (s *summary) hiddenFilesNote(m *api.Mount, f *api.StaleFiles) *api.ServiceProblem {
	return &api.ServiceProblem{
		Service: s.svc.Name, Code: CodeImageFilesHidden, Note: true,
		Text: fmt.Sprintf("the volume at %s hides the image's changes to %s, because a volume is only filled from the "+
			"image while it is empty", m.Target, staleNames(f)),
		Advice: fmt.Sprintf("if you need the new files, keep them in another folder of the image too, and have the "+
			"service copy them to %s when it starts; or copy them once with `orch cp`, and run `orch service "+
			"restart %s`", m.Target, s.svc.Id),
	}
}

func staleNames(f *api.StaleFiles) string {
	if more := int(f.Count) - len(f.Names); more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(f.Names, ", "), more)
	}
	return prose.List(f.Names)
}

// DescribeHeld says which changes of a Compose project are held back at a mount of a slot, and how to deliver them.
func DescribeHeld(svc *api.ServiceSpec, slot string, m *api.Mount, f *api.StaleFiles) (text, advice string) {
	stack, _ := spec.SplitServiceID(slot)
	names := staleNames(f)
	inTask := path.Join(m.Target, "FILE")
	remote := shellwords.Quote(slot + ":" + inTask)
	deliver := fmt.Sprintf("`orch cp FILE %s` and `orch service restart %s`", remote, spec.ServiceID(stack, svc.Name))
	editVolume := fmt.Sprintf("`orch volume export %s ARCHIVE`, edit that, and run `orch volume import %[1]s ARCHIVE`",
		api.VolumeID(stack, m.Source))

	switch f.Hold {
	case api.HoldReason_HOLD_REASON_CONFLICT:
		text = fmt.Sprintf("%s lacks the project's changes to %s, which a task has changed too", m.Target, names)
		advice = fmt.Sprintf("fetch the task's version with `orch cp %s FILE` and deploy that, or overwrite it with "+
			"%s; if one side has deleted it, delete it on the other too", remote, deliver)
	case api.HoldReason_HOLD_REASON_NEW_FILE:
		text = fmt.Sprintf("%s doesn't get the project's changes to %s, because no file is added where tasks have "+
			"written", m.Target, names)
		advice = "deliver each new file or folder with " + deliver
	case api.HoldReason_HOLD_REASON_WAITING:
		text = fmt.Sprintf("%s keeps %s unchanged, because the rest of that change is held back", m.Target, names)
		return text, "this part follows once you have delivered the rest"
	case api.HoldReason_HOLD_REASON_DATA:
		text = fmt.Sprintf("%s keeps the data that tasks have written, and doesn't get the project's changes to %s",
			m.Target, names)
		advice = "a database needs nothing, and must not be overwritten while it runs; deliver other files with " +
			deliver
	case api.HoldReason_HOLD_REASON_LEFT_OVER:
		text = fmt.Sprintf("%s keeps %s, which the project doesn't have", m.Target, names)
		advice = fmt.Sprintf("its tasks may still use that; only if they don't, delete it with `orch exec %s rm %s`",
			slot, shellwords.Quote(inTask))
	}
	if m.ReadOnly || svc.Mode == api.ModeJob { // it has no running task that can write there
		advice = "to change the volume's files, stop the stack, run " + editVolume
	}
	return text, advice
}
