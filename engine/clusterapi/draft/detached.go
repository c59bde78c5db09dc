package draft

import (
	"path"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/volume/place"
	"orch/engine/volume/rename"
)

// A release can separate a service from its data without deleting anything, as when a volume gets another name. The
// service would then start on an empty one. This file finds such data, detached_changed.go compares the two versions
// of a mount, detached_rows.go says where data is, and detached_text.go and detached_advice.go have the messages.
//
// Doubt counts as a loss. A copy that is left behind is reported unless its node says that it is empty, while a copy
// that a service gets instead must be known to prevent an empty start.

// NodeReport returns what a row's node says about its copy right now, or nil if that is unknown. It is also called with
// made-up rows, to find out whether a host's folder or an external volume exists already.
type NodeReport func(row *api.Volume) *api.HostVolume

// mountCheck compares what services have at their mounts with what a release gives them there.
type mountCheck struct {
	view       state.View
	ledger     *place.Ledger
	names      *rename.Names
	reportOn   NodeReport
	old        *api.StackSpec // what the stack runs; nil if it is new or was removed
	next       *api.StackSpec // the draft's spec
	isRollback bool
	isBlind    bool // the caller must not learn which paths the nodes have
}

// detachCause says how a service comes to be without its data.
type detachCause int

const (
	serviceRemoved detachCause = iota

	// The target gets something else:
	replacedBySource // another volume, or another folder of the host
	replacedByTmpfs
	replacedByFolder // a folder of configs, in place of a read-only volume whose data has come from elsewhere
	replacedByFiles  // any other configs or secrets
	mountDropped

	// The mount stays the same, but the tasks:
	mayLeaveNode  // are no longer tied to their data, as with pin = False
	mustLeaveNode // have constraints that rule out its node
)

// detachment is data that leaves a mount.
type detachment struct {
	cause     detachCause
	service   *api.ServiceSpec // as the release declares it, unless it is removed
	target    string
	rows      []*api.Volume // the copies with the data; without any, nothing is detached
	oldSource string        // "" if only the rows remember the data
	newMount  *api.Mount    // at the target, if the cause leaves one there
	movedTo   string        // another target that has the data after the release, or ""

	startsEmpty bool     // the service would miss the data, so an operator has to confirm the release
	onlySlots   []string // the keys of the slots that would miss it, if others wouldn't
}

// Detached returns the data that services have at their mounts, and no longer have there once the draft is committed.
// It goes by specs and rows, not by tasks, so it also covers jobs and services that are stopped or asleep.
//
// The handler calls it twice. The first time, reportOn returns nil and collects the rows, whose nodes the handler then
// asks. So the search must not skip a row for lack of a report on another one.
func (d *Draft) Detached(v state.View, reportOn NodeReport) (all []*api.DetachedData) {
	c := &mountCheck{
		view: v, ledger: place.NewLedger(v), reportOn: reportOn, old: Running(v, d.Release.Stack), next: d.Release.Spec,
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
				add(c.lossByChange(newMountChange(svc, m, next)))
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
		for _, loss := range c.lossesOfRemovedStack() {
			add(loss)
		}
	}
	// A new mount may cover data in a container, and a global service may be kept off the nodes that have its data.
	for _, svc := range c.next.Services {
		all = append(all, c.coveredImageVolumes(svc)...)
		for _, m := range svc.Task.GetMounts() {
			add(c.lossByGlobalPlacement(svc, m))
		}
	}
	// An image's VOLUME that no task has written to has no data to lose (see findUnwritten).
	losesNothing := func(data *api.DetachedData) bool { return d.unwrittenPaths[mountPlace{data.Service, data.Path}] }
	return append(slices.DeleteFunc(all, losesNothing), d.DetachedFiles(v)...)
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
