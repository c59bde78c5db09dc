// Legacy: writable folders of Compose projects that 0.1.0 (3b560f2) has deployed.

package status

import (
	"fmt"
	"slices"
	"strconv"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/prose"
)

// undeliveredEdits returns a note for each folder that was edited while releases didn't deliver edits. A task that
// 0.1.0 has assigned lacks VolumeSpec.file_versions, so its node doesn't report what the volume really has.
func (s *summary) undeliveredEdits() (notes []*api.ServiceProblem) {
	svc := s.svc.Spec
	if !spec.HasComposeSemantics(svc) {
		return nil
	}
	stack := s.view.ReleaseInForce(s.svc.Stack).GetSpec() // the newest release, unless that was rolled back
	for _, m := range svc.Task.GetMounts() {
		vol := spec.ProjectVolume(stack, svc, m)
		if vol == nil || spec.DeliversEdits(stack, vol.Name) {
			continue
		}
		edited := editedFiles(vol, s.view.Releases(s.svc.Stack))
		if len(edited) == 0 {
			continue
		}
		notes = append(notes, &api.ServiceProblem{
			Service: s.svc.Name, Code: CodeDataKept, Note: true,
			Text: fmt.Sprintf("%s may lack the project's changes to %s, because orch 0.1.0 didn't deliver edits",
				m.Target, prose.FirstFew(edited)),
			Advice: "once all hosts are upgraded, the next change of that folder or of the service's image or " +
				"environment delivers them, and names any that it holds back",
		})
	}
	return notes
}

// editedFiles returns the quoted paths of a volume's files that differ in some releases.
func editedFiles(vol *api.VolumeSpec, releases []*api.Release) (names []string) {
	versions := spec.FileVersions(vol, releases...)
	for _, f := range vol.Files {
		isOtherVersion := func(other *api.FileRef) bool { return other.Path == f.Path && other.Digest != f.Digest }
		if slices.ContainsFunc(versions, isOtherVersion) {
			names = append(names, strconv.Quote(f.Path))
		}
	}
	return names
}
