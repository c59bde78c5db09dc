package task

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"orch/engine/api"
)

var (
	denied   = regexp.MustCompile(`(?i)permission denied|operation not permitted|\b(EACCES|EPERM)\b`)
	absolute = regexp.MustCompile(`(^|[\s"'(=:])/`)
)

// Unwritable returns a message about the volume that a failed task could not write to, judging by the last lines of its
// output, and how to fix it; or "" if the lines suggest no such volume. A new volume belongs to root unless it declares
// an owner or the image has a directory at its path.
func (t *Task) Unwritable(lines []Line) string {
	user := t.Spec.GetUser()
	uid, gid, err := api.Owner(user)
	if err == nil && uid == 0 || strings.HasPrefix(user+":", "root:") {
		return ""
	}
	owner := "UID:GID"
	if err == nil {
		owner = fmt.Sprintf("%d:%d", uid, gid)
	}
	for _, l := range slices.Backward(lines) {
		text := string(l.Text)
		if !denied.MatchString(text) {
			continue
		}
		for _, v := range t.Volumes {
			for _, m := range t.Spec.Mounts {
				if m.Type != api.MountVolume || m.Source != v.Name || m.ReadOnly || v.External || v.Owner != "" {
					continue
				}
				if strings.Contains(text, m.Target) || user != "" && !absolute.MatchString(text) {
					return fmt.Sprintf("volume %s may belong to another user: %s", v.Name, t.adviseOwner(m, owner))
				}
			}
		}
	}
	return ""
}

func (t *Task) adviseOwner(m *api.Mount, owner string) string {
	if t.IsLibraryData(m) { // the playbook doesn't declare this volume, so it can't give it an owner
		return fmt.Sprintf("use an image in which %s has the same id as in the one that wrote the data", t.Spec.User)
	}
	return fmt.Sprintf("declare it with owner = %q", owner)
}
