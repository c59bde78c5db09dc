package draft

import (
	"maps"
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// mountChange is a mount of a running service, with what a release has at the same target.
type mountChange struct {
	old, next *api.ServiceSpec // their names differ if the release renames the service
	target    string
	oldMount  *api.Mount
	newMount  *api.Mount // nil if next has none
}

func newMountChange(old *api.ServiceSpec, m *api.Mount, next *api.ServiceSpec) mountChange {
	target := path.Clean(m.Target)
	return mountChange{old: old, next: next, target: target, oldMount: m, newMount: mountAt(next.Task, target)}
}

// detaches returns the loss of some copies by the change.
func (ch mountChange) detaches(cause detachCause, rows []*api.Volume) detachment {
	return detachment{
		cause: cause, service: ch.next, target: ch.target, rows: rows,
		oldSource: ch.oldMount.Source, newMount: ch.newMount,
	}
}

// lossByChange returns the data that a service no longer has at a mount.
func (c *mountCheck) lossByChange(ch mountChange) detachment {
	if ch.newMount == nil || !c.isSameSource(ch.old, ch.oldMount, ch.next, ch.newMount) {
		return c.lossByReplacement(ch)
	}
	// The mount stays the same, so its tasks only lose the data if they start on another node.
	if loss := c.lossByUnpinning(ch); len(loss.rows) > 0 {
		return loss
	}
	return c.lossByConstraints(ch)
}

// lossByReplacement handles a target that gets another source, or none. For example, db mounts the volume "data" at
// /var/lib/db, and the release mounts "data2" there.
func (c *mountCheck) lossByReplacement(ch mountChange) detachment {
	keys := c.keysToCompare(ch.old, ch.oldMount, ch.newMount)
	lost, emptySlots := c.compareSlots(ch, keys)
	cause := c.replacementOf(ch)
	loss := ch.detaches(cause, lost)
	loss.movedTo = c.newTargetOf(ch)
	loss.startsEmpty = len(emptySlots) > 0 && c.stillExpectsData(ch, cause)
	// If the release scales the service down to one slot, the message says "db" instead of "db.1".
	affectsWholeService := len(emptySlots) == len(keys) || len(c.slotKeys(ch.next)) == 1
	if loss.startsEmpty && !affectsWholeService {
		loss.onlySlots = emptySlots
	}
	return loss
}

// replacementOf says what takes the place of the old source.
func (c *mountCheck) replacementOf(ch mountChange) detachCause {
	switch {
	case ch.newMount.GetType() == api.MountTmpfs:
		return replacedByTmpfs
	case ch.newMount != nil:
		return replacedBySource
	case c.becomesFolder(ch.oldMount, ch.next) && !c.programFollowsData(ch):
		return replacedByFolder
	case hasFileAt(ch.next.Task, ch.target):
		return replacedByFiles
	}
	return mountDropped
}

// stillExpectsData reports whether the program may look for its data at the old target after the release.
func (c *mountCheck) stillExpectsData(ch mountChange, cause detachCause) bool {
	switch {
	case c.programFollowsData(ch):
		return false
	case cause == replacedByFiles:
		// The release brings the content itself, as when a bound nginx.conf becomes a config. previewProjects asks
		// whether tasks have written to a project's folder that becomes read-only.
		return false
	case cause != mountDropped:
		return true // whatever is there now may lack files that the old source has
	case ch.oldMount.FromImage && !ch.next.Task.GetKeepImageVolumes():
		return true // the image may still have that VOLUME and write to it, even after a rollback
	case c.isRollback:
		return false // that version has run without the mount
	}
	// A writer would silently start over in its container. A program that only read there has no state to lose.
	return !ch.oldMount.ReadOnly
}

// newTargetOf returns the path at which the release mounts the old source, or "".
func (c *mountCheck) newTargetOf(ch mountChange) (target string) {
	for _, m := range ch.next.Task.GetMounts() {
		if c.isSameSource(ch.old, ch.oldMount, ch.next, m) {
			target = path.Clean(m.Target)
		}
	}
	return target
}

// programFollowsData reports whether the release mounts the data elsewhere and tells the program so, as with PGDATA.
func (c *mountCheck) programFollowsData(ch mountChange) bool {
	target := c.newTargetOf(ch)
	return target != "" && mentions(ch.next.Task, target) && !mentions(ch.old.Task, target)
}

// compareSlots returns the copies that some slots lose, and the keys of the slots that get no other data instead.
func (c *mountCheck) compareSlots(ch mountChange, keys []string) (allLost []*api.Volume, emptySlots []string) {
	nextKeys := c.slotKeys(ch.next)
	// Keys are only comparable within one mode, and a global service has no count to lower.
	mayScaleDown := ch.old.Mode == ch.next.Mode && ch.next.Mode != api.ModeGlobal
	for _, key := range keys {
		nextRows := c.rowsAt(c.next, ch.next, ch.newMount, key)
		lost := filter(c.rowsAt(c.old, ch.old, ch.oldMount, key), func(row *api.Volume) bool {
			staysMounted := slices.Contains(nextRows, row) || c.mountsAsExternal(ch.newMount, row)
			return !staysMounted && c.mayHaveData(row)
		})
		if len(lost) == 0 {
			continue
		}
		isScaledAway := mayScaleDown && !slices.Contains(nextKeys, key)
		// A host's folder or an external volume may have data before the cluster has a row for it.
		getsUntrackedData := len(nextRows) == 0 && c.hasFilesOnAllNodes(ch.next, ch.newMount, key)
		for _, row := range lost {
			allLost = appendNew(allLost, row)
			getsOtherData := getsUntrackedData || c.hasSubstitute(ch.next, nextRows, row)
			if !getsOtherData && !isScaledAway {
				emptySlots = appendNew(emptySlots, key)
			}
		}
	}
	return allLost, emptySlots
}

// hasSubstitute reports whether one of the rows that a slot of svc gets has data in place of a lost copy. The task of a
// global service stays on its node, so only a copy there counts.
func (c *mountCheck) hasSubstitute(svc *api.ServiceSpec, rows []*api.Volume, lost *api.Volume) bool {
	return slices.ContainsFunc(rows, func(row *api.Volume) bool {
		return c.preventsEmptyStart(row) && (svc.Mode != api.ModeGlobal || row.NodeId == lost.NodeId)
	})
}

// becomesFolder reports whether next has a whole folder of configs in the place of a read-only volume whose data didn't
// come from such a folder. The volume may have more files, such as those that an operator has imported.
func (c *mountCheck) becomesFolder(m *api.Mount, next *api.ServiceSpec) bool {
	if m.Type != api.MountVolume || !m.ReadOnly {
		return false
	}
	if c.isRollback {
		return false // that version has run with just the folder's files
	}
	cameFromFolder := len(spec.DeclaredVolume(c.old, m.Source).GetFiles()) > 0
	isAtTarget := func(f *api.FileRef) bool { return f.Folder == path.Clean(m.Target) }
	return !cameFromFolder && slices.ContainsFunc(next.Task.Configs, isAtTarget)
}

// mentions reports whether the command or the environment of a task has a path, or one below it.
func mentions(t *api.TaskSpec, target string) bool {
	text := strings.Join(slices.Concat(t.Entrypoint, t.Command, slices.Collect(maps.Values(t.Env))), " ")
	words := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(" \t\n\"'=:;,", r) })
	// With the added slash, the target itself counts as inside.
	return slices.ContainsFunc(words, func(w string) bool { return spec.Inside(path.Clean(w)+"/", target) })
}
