package draft

import (
	"maps"
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// This file finds out whether a service still has its data at a mount after a release. For example, db mounts the
// volume "data" at /var/lib/db, and the release mounts "data2" there. The result is a detachment with two main parts:
//   - rows has the copies that db no longer sees there. Without any, nothing is reported.
//   - startsEmpty says that db gets no other data instead, so an operator has to confirm the release.
//
// svc and m are always the running service and its mount. loss.service and loss.instead are their successors.

// lossByChange returns what a mount of a service loses when the service becomes next.
func (c *mountCheck) lossByChange(svc, next *api.ServiceSpec, m *api.Mount) detachment {
	loss := detachment{service: next, target: path.Clean(m.Target), source: m.Source}
	loss.instead = mountAt(next.Task, loss.target)
	if loss.instead != nil && c.isSameSource(svc, m, next, loss.instead) {
		// The mount stays the same, so its tasks only lose the data if they start on another node, as they may once the
		// volume has pin = False.
		loss = c.lossByUnpinning(loss, svc, m)
		// New constraints are refused for a service that keeps its name, but a renamed one is checked here.
		if len(loss.rows) == 0 && next.Name != svc.Name {
			loss = c.outOfReach(loss, svc, m)
		}
		return loss
	}

	// The target gets another source, or none. compareSlots sets startsEmpty, and the rest of this function takes that
	// back where the program won't miss the data.
	loss = c.compareSlots(loss, svc, m)
	for _, other := range next.Task.GetMounts() {
		if c.isSameSource(svc, m, next, other) {
			loss.movedTo = path.Clean(other.Target)
		}
	}
	if loss.movedTo != "" && mentions(next.Task, loss.movedTo) && !mentions(svc.Task, loss.movedTo) {
		loss.startsEmpty = false // the release also tells the program where its data is now
		return loss
	}
	if loss.instead != nil {
		return loss // compareSlots has judged the new source
	}

	// Nothing is mounted at the target anymore. What matters is whether the program still expects data there.
	hasFiles := hasFileAt(next.Task, loss.target)
	// orch has added the mount for a VOLUME of the image, and the release turns keep_image_volumes off.
	stopsKeepingVolume := m.FromImage && !next.Task.GetKeepImageVolumes()
	if stopsKeepingVolume && !hasFiles {
		return loss // the image may still have that VOLUME and write to it, even after a rollback
	}
	if c.becomesFolder(m, next) {
		// The folder may lack files that the volume has, so startsEmpty stays.
		loss.isNowFolder = true
	} else if m.ReadOnly || c.isRollback || hasFiles {
		// The program only read there, or returns to a version without the mount, or gets deployed files instead.
		loss.startsEmpty = false
	}
	return loss
}

// compareSlots completes loss with the copies that the slots of svc no longer have at a mount, and with the slots that
// get no other data instead. A key names a slot, such as "2" in db.2. In doubt, a lost copy counts as having data
// (mayHaveData), and its substitute as empty (hasData).
func (c *mountCheck) compareSlots(loss detachment, svc *api.ServiceSpec, m *api.Mount) detachment {
	next := loss.service
	nextKeys := c.keysOf(next)
	// Unless a source has the slot in its name, the first key stands for all slots, and rowsAt returns all copies.
	keys := c.keysToCompare(svc, m, loss.instead)
	for _, key := range keys {
		nextRows := c.rowsAt(c.next, next, loss.instead, key)
		lost := filter(c.rowsAt(c.old, svc, m, key), func(row *api.Volume) bool {
			// isAliasOf: the release mounts the same Docker volume as an external one.
			staysMounted := slices.Contains(nextRows, row) || c.isAliasOf(loss.instead, row)
			return !staysMounted && c.mayHaveData(row)
		})
		if len(lost) == 0 {
			continue
		}
		// A slot that the release scales away doesn't start at all. Keys are only compared within one mode, and a
		// global service has no count to lower.
		isScaledAway := svc.Mode == next.Mode && next.Mode != api.ModeGlobal && !slices.Contains(nextKeys, key)
		// A host's folder or an external volume may have data before the cluster has a row for it.
		getsUntrackedData := len(nextRows) == 0 && c.isFilled(next, loss.instead, key)
		for _, row := range lost {
			if !slices.Contains(loss.rows, row) {
				loss.rows = append(loss.rows, row)
			}
			getsOtherData := getsUntrackedData || c.hasSubstitute(next, nextRows, row)
			if !getsOtherData && !isScaledAway && !slices.Contains(loss.emptyKeys, key) {
				loss.emptyKeys = append(loss.emptyKeys, key)
			}
		}
	}
	loss.startsEmpty = len(loss.emptyKeys) > 0
	if len(loss.emptyKeys) == len(keys) || len(nextKeys) == 1 {
		loss.emptyKeys = nil // the message names the whole service
	}
	return loss
}

// hasSubstitute reports whether one of the rows that a slot of svc gets has data in place of a lost copy. The task of a
// global service stays on its node, so only a copy there counts.
func (c *mountCheck) hasSubstitute(svc *api.ServiceSpec, rows []*api.Volume, lost *api.Volume) bool {
	return slices.ContainsFunc(rows, func(row *api.Volume) bool {
		return c.hasData(row) && (svc.Mode != api.ModeGlobal || row.NodeId == lost.NodeId)
	})
}

// becomesFolder reports whether next has a whole folder of configs in the place of a read-only volume whose data didn't
// come from such a folder.
func (c *mountCheck) becomesFolder(m *api.Mount, next *api.ServiceSpec) bool {
	if m.Type != api.MountVolume || !m.ReadOnly || c.isRollback {
		return false
	}
	cameFromFolder := len(spec.DeclaredVolume(c.old, m.Source).GetFiles()) > 0
	isAtTarget := func(f *api.FileRef) bool { return f.Folder == path.Clean(m.Target) }
	return !cameFromFolder && slices.ContainsFunc(next.Task.Configs, isAtTarget)
}

// outOfReach completes loss if a service that takes the place of svc may not run on a node where svc has its copy.
// If the service keeps its name, checkStaysWithData refuses that.
func (c *mountCheck) outOfReach(loss detachment, svc *api.ServiceSpec, m *api.Mount) detachment {
	// The slots of a global service follow nodes, not data. leftByGlobal checks a successor that is global.
	if svc.Mode == api.ModeGlobal || loss.service.Mode == api.ModeGlobal {
		return loss
	}
	reachesSomeData := false
	for _, key := range c.keysToCompare(svc, m, loss.instead) {
		for _, row := range c.rowsAt(c.old, svc, m, key) {
			switch n := c.view.Node(row.NodeId); {
			case n == nil:
				continue // its node was removed
			case spec.Fits(loss.service, n):
				reachesSomeData = reachesSomeData || c.hasData(row)
			case c.hasSlotOf(row, svc) && c.mayHaveData(row): // svc can't lose a copy that it doesn't have
				loss.rows = append(loss.rows, row)
				loss.isElsewhere = true
			}
		}
	}
	loss.startsEmpty = loss.isElsewhere && !reachesSomeData
	return loss
}

// mentions reports whether the command or the environment of a task has a path, or one below it.
func mentions(t *api.TaskSpec, target string) bool {
	text := strings.Join(slices.Concat(t.Entrypoint, t.Command, slices.Collect(maps.Values(t.Env))), " ")
	words := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(" \t\n\"'=:;,", r) })
	// With the added slash, the target itself counts as inside.
	return slices.ContainsFunc(words, func(w string) bool { return spec.Inside(path.Clean(w)+"/", target) })
}
