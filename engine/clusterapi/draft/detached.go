package draft

import (
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/volume/place"
	"orch/engine/volume/rename"
)

// A release can separate a service from its data without deleting anything, as when a volume gets another name. The
// service would then start on an empty one. This file finds such data, detached_changed.go compares the two versions
// of a mount, detached_rows.go says where data is, and detached_text.go has the messages.
//
// A key is the last part of a slot's name: "2" for db.2, or a node's name for a global service. Slots only differ here
// if a source has the placeholder for the slot, as in data-{slot}. Otherwise keysToCompare returns one key for all.
//
// Doubt counts as a loss. A copy that is left behind is reported unless its node says that it is empty (mayHaveData),
// while a copy that a service gets only counts if it is known to have data, or makes its tasks wait (hasData).

// Held returns what a row's node says about its copy right now, or nil if that is unknown. It is also called with
// made-up rows, to find out whether a host's folder or an external volume exists already (see isFilled).
type Held func(row *api.Volume) *api.HostVolume

// mountCheck compares what services have at their mounts with what a release gives them there.
type mountCheck struct {
	view       state.View
	ledger     *place.Ledger
	names      *rename.Names
	held       Held
	old        *api.StackSpec // what the stack runs; nil if it is new or was removed
	next       *api.StackSpec // the draft's spec
	isRollback bool
	isBlind    bool // the caller must not learn which paths the nodes have
}

// detachment is data that leaves a mount.
type detachment struct {
	service     *api.ServiceSpec
	target      string
	source      string        // of the mount before the release, if that is known
	rows        []*api.Volume // the copies with that data; without any, nothing is detached
	instead     *api.Mount    // what is at the target after the release, or nil
	movedTo     string        // another target that has the data after the release, or ""
	isRemoved   bool          // the release removes the service
	isUnpinned  bool          // the source stays, but tasks may run on other nodes
	isElsewhere bool          // the source stays, but the service may not run where its copy is
	isNowFolder bool          // a folder of configs takes the place of a volume
	startsEmpty bool          // the service would miss the data, so an operator has to confirm the release
	emptyKeys   []string      // of the slots that start empty, if others don't
}

// Detached returns the data that services have at their mounts, and no longer have there once the draft is committed.
// It goes by specs and rows, not by tasks, so it also covers jobs and services that are stopped or asleep.
//
// The handler calls it twice: first with a Held that only collects the rows, and then with the nodes' answers about
// them.
func (d *Draft) Detached(v state.View, held Held) (all []*api.DetachedData) {
	c := &mountCheck{
		view: v, ledger: place.NewLedger(v), held: held, old: Running(v, d.Release.Stack), next: d.Release.Spec,
		names: d.volumeNames, isRollback: d.isRollback, isBlind: d.isBlind,
	}
	add := func(loss detachment) {
		if len(loss.rows) > 0 {
			all = append(all, c.describe(loss))
		}
	}
	added := filter(c.next.Services, func(svc *api.ServiceSpec) bool {
		return spec.Find(c.old.GetServices(), svc.Name) == nil
	})
	// A running service may change a mount, get another name, or be removed.
	for _, svc := range c.old.GetServices() {
		for _, m := range svc.Task.GetMounts() {
			if next := c.successor(svc, m, added); next != nil {
				add(c.lossByChange(svc, next, m))
			} else {
				add(c.lossByRemoval(svc, m))
			}
		}
	}
	// A new service may have existed before, and have left data under another name.
	for _, svc := range added {
		add(c.lossOnReturn(svc))
	}
	// A stack that was removed may come back without the services that had its data. This is only a fallback, because
	// it could list the copies again that lossOnReturn has found.
	if c.old == nil && len(all) == 0 {
		for _, loss := range c.leftBehind() {
			add(loss)
		}
	}
	// A new mount may cover data in a container, and a global service may be kept off the nodes that have its data.
	for _, svc := range c.next.Services {
		all = append(all, c.coveredImageVolumes(svc)...)
		for _, m := range svc.Task.GetMounts() {
			add(c.leftByGlobal(svc, m))
		}
	}
	// An image's VOLUME that no task has written to has no data to lose (see findUnwritten).
	losesNothing := func(data *api.DetachedData) bool { return d.unwrittenPaths[mountPlace{data.Service, data.Path}] }
	return slices.DeleteFunc(all, losesNothing)
}

// EmptyStarts returns the entries that an operator has to confirm.
func EmptyStarts(all []*api.DetachedData) []*api.DetachedData {
	return filter(all, (*api.DetachedData).GetStartsEmpty)
}

// successor returns the service that takes over a mount, or nil. If the release drops the mount's service, it may have
// renamed it to one of those that it adds: preferably one with the same source, otherwise one with a similar target.
func (c *mountCheck) successor(svc *api.ServiceSpec, m *api.Mount, added []*api.ServiceSpec) *api.ServiceSpec {
	if same := spec.Find(c.next.Services, svc.Name); same != nil {
		return same
	}
	var best *api.ServiceSpec
	bestScore := 0
	for _, other := range added {
		for _, otherMount := range other.Task.GetMounts() {
			score := targetScore(m, otherMount)
			if c.isSameSource(svc, m, other, otherMount) {
				score += scoreSameSource
			}
			if score > bestScore {
				best, bestScore = other, score
			}
		}
	}
	return best
}

// How much each sign counts that two mounts belong to the same service under two names.
const (
	scoreNestedTarget = 1
	scoreSameTarget   = 2
	scoreSameSource   = 3
)

func targetScore(old, next *api.Mount) int {
	oldTarget, nextTarget := path.Clean(old.Target), path.Clean(next.Target)
	switch {
	case old.ReadOnly != next.ReadOnly:
		return 0
	case oldTarget == nextTarget:
		return scoreSameTarget
	case spec.Overlap(nextTarget, oldTarget):
		return scoreNestedTarget
	}
	return 0
}

// leftByGlobal returns the data that nothing would use, because a global service may only run on nodes without a copy.
// For example, db has its data on node a, and becomes global with a constraint that only node b meets. A replica would
// wait for its data, but the task of a global service starts on b with an empty volume.
func (c *mountCheck) leftByGlobal(svc *api.ServiceSpec, m *api.Mount) detachment {
	old := spec.Find(c.old.GetServices(), svc.Name)
	isUnchanged := old.GetMode() == api.ModeGlobal &&
		slices.Equal(old.Placement.GetConstraints(), svc.Placement.GetConstraints())
	if svc.Mode != api.ModeGlobal || m.ReadOnly || isUnchanged {
		return detachment{}
	}
	loss := detachment{service: svc, target: path.Clean(m.Target), instead: m, isElsewhere: true, startsEmpty: true}
	// The key only matters for a source such as data-{slot}, where it finds what a first replica has left.
	for _, row := range c.rowsAt(c.next, svc, m, firstSlot) {
		if n := c.view.Node(row.NodeId); n != nil && spec.Fits(svc, n) {
			if c.hasData(row) {
				return detachment{} // the service still gets to some of the data
			}
			continue
		}
		// A folder that only global services use, such as /var/log, is meant to differ from node to node.
		belongsToHost := row.PerNode && row.Kind == api.VolumeFolder
		if !belongsToHost && c.mayHaveData(row) {
			loss.rows = append(loss.rows, row)
		}
	}
	// A copy isn't left behind if another service of the release still mounts it.
	others := filter(c.next.Services, func(other *api.ServiceSpec) bool { return other != svc })
	loss.rows = c.unmounted(&api.StackSpec{Name: c.next.Name, Volumes: c.next.Volumes, Services: others}, loss.rows)
	return loss
}

// hasSlotOf reports whether a copy has the data of one of a service's slots.
func (c *mountCheck) hasSlotOf(row *api.Volume, svc *api.ServiceSpec) bool {
	return slices.ContainsFunc(row.Slots, func(slot string) bool {
		return strings.HasPrefix(slot, spec.ServiceID(c.next.Name, svc.Name)+".")
	})
}

// lossByRemoval returns the data at a mount of a service that the release drops, unless other services go on using it.
func (c *mountCheck) lossByRemoval(svc *api.ServiceSpec, m *api.Mount) detachment {
	loss := detachment{service: svc, target: path.Clean(m.Target), isRemoved: true}
	for _, key := range c.keysToCompare(svc, m, nil) {
		loss.rows = append(loss.rows, c.rowsAt(c.old, svc, m, key)...)
	}
	loss.rows = filter(c.unmounted(c.next, loss.rows), c.mayHaveData)
	return loss
}

// lossOnReturn returns the data that a new service had before it or its stack was removed, if it now writes to
// something that has never existed instead. Only the rows remember it, and they don't know its targets.
func (c *mountCheck) lossOnReturn(svc *api.ServiceSpec) detachment {
	newMounts := c.writableMountsWithoutRows(svc)
	if len(newMounts) == 0 {
		return detachment{}
	}
	loss := detachment{service: svc, instead: newMounts[0]}
	for _, row := range c.view.VolumesOf(c.next.Name) {
		wasItsData := outlivesService(row) && c.hasSlotOf(row, svc)
		getsItBack := func(m *api.Mount) bool { return c.isAliasOf(m, row) }
		if wasItsData && !slices.ContainsFunc(newMounts, getsItBack) && c.mayHaveData(row) {
			loss.rows = append(loss.rows, row)
		}
	}
	// A copy that some service mounts, now or after the release, wasn't left behind.
	loss.rows = c.unmounted(c.old, c.unmounted(c.next, loss.rows))
	if len(loss.rows) == 0 {
		return detachment{}
	}
	// isFilled has to see every mount and slot, so that the handler learns which nodes to ask. Going backward leaves
	// the first mount that starts empty for the message.
	for _, m := range slices.Backward(newMounts) {
		for _, key := range c.keysToCompare(svc, m, nil) {
			if !c.isFilled(svc, m, key) {
				loss.instead = m
				loss.startsEmpty = true
			}
		}
	}
	loss.target = path.Clean(loss.instead.Target)
	return loss
}

// writableMountsWithoutRows returns the mounts at which a service of the release writes to data that has no copy yet.
func (c *mountCheck) writableMountsWithoutRows(svc *api.ServiceSpec) []*api.Mount {
	data := ownData(c.next, svc.Name, svc.Task)
	return filter(svc.Task.GetMounts(), func(m *api.Mount) bool {
		isWritten := func(d spec.Data) bool { return d.Writes && d.Name == spec.SourceOf(c.next, svc.Name, m) }
		hasRows := func(key string) bool { return len(c.rowsAt(c.next, svc, m, key)) > 0 }
		return slices.ContainsFunc(data, isWritten) && !slices.ContainsFunc(c.keysToCompare(svc, m, nil), hasRows)
	})
}

// outlivesService reports whether a copy is meant to stay when its service is removed.
func outlivesService(row *api.Volume) bool {
	return !row.InTrash() && row.OnRemove != api.OnRemoveDelete
}

// leftBehind returns the data of a removed stack that the release doesn't mount, by the service that had it. Whether a
// new service has taken its place is unknown, so this needs no confirmation.
func (c *mountCheck) leftBehind() (all []detachment) {
	// The list is cloned because unmounted filters it in place.
	for _, row := range c.unmounted(c.next, slices.Clone(c.view.VolumesOf(c.next.Name))) {
		if !outlivesService(row) || len(row.Slots) == 0 || !c.mayHaveData(row) {
			continue
		}
		// A shared copy is reported once, for the service of its first slot: db for shop/db.1.
		_, slot := spec.SplitServiceID(row.Slots[0])
		name, _, _ := strings.Cut(slot, ".")
		if i := slices.IndexFunc(all, func(loss detachment) bool { return loss.service.Name == name }); i >= 0 {
			all[i].rows = append(all[i].rows, row)
		} else if spec.Find(c.next.Services, name) == nil {
			gone := &api.ServiceSpec{Name: name}
			all = append(all, detachment{service: gone, rows: []*api.Volume{row}, isRemoved: true})
		}
	}
	return all
}
