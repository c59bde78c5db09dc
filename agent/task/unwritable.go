package task

import (
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/internal/lazyregexp"
)

var (
	denied   = lazyregexp.New(`(?i)permission denied|operation not permitted|\b(EACCES|EPERM)\b`)
	absolute = lazyregexp.New(`(^|[\s"'(=:])/`)
)

// Unwritable returns a message about the volume that a failed task could not write to, judging by the last lines of its
// output, and how to fix it; or "" if the lines suggest no such volume. A volume with files keeps its owner, unless it
// declares one.
func (t *Task) Unwritable(lines []Line) string {
	user := t.Spec.GetUser()
	uid, gid, err := api.Owner(user)
	isRootByID := err == nil && uid == 0
	isRootByName := user == "root" || strings.HasPrefix(user, "root:")
	if isRootByID || isRootByName {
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
		if m := t.deniedMount(text); m != nil {
			return fmt.Sprintf("volume %s may belong to another user: %s", m.Source, t.adviseOwner(m, owner))
		}
	}
	return ""
}

// deniedMount returns the writable mount of a volume without an owner that a permission error may be about, or nil.
func (t *Task) deniedMount(line string) *api.Mount {
	// An error without an absolute path may be about any volume. That is only assumed if the service sets a user.
	fitsAnyVolume := t.Spec.GetUser() != "" && !absolute.MatchString(line)
	for _, v := range t.Volumes {
		if v.External || v.Owner != "" {
			continue
		}
		for _, m := range t.Spec.Mounts {
			isWritable := m.Type == api.MountVolume && m.Source == v.Name && !m.ReadOnly
			if isWritable && (fitsAnyVolume || strings.Contains(line, m.Target)) {
				return m
			}
		}
	}
	return nil
}

func (t *Task) adviseOwner(m *api.Mount, owner string) string {
	if t.IsLibraryData(m) { // the playbook doesn't declare this volume, so it can't give it an owner
		return fmt.Sprintf("use an image in which %s has the same id as in the one that wrote the data", t.Spec.User)
	}
	return fmt.Sprintf("declare it with owner = %q", owner)
}
