package draft

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/shellwords"
)

// Only data that ties its tasks to a node has rows. This file covers the two losses that comparing rows can't find:
// a mount that stops being such data, and data in a container that a new mount covers.

// lossByUnpinning completes loss if a mount keeps its source but no longer ties its tasks to the data, so that they may
// start on a node without it. That happens when a volume gets pin = False although only one node has its files. The
// tasks of a global service never change nodes, so they lose nothing.
func (c *mountCheck) lossByUnpinning(loss detachment, svc *api.ServiceSpec, m *api.Mount) detachment {
	stopsPinning := isPinning(c.old, svc, m) && !isPinning(c.next, loss.service, loss.instead)
	if !stopsPinning || loss.service.Mode == api.ModeGlobal {
		return loss
	}
	for _, key := range c.keysToCompare(svc, m, loss.instead) {
		rows := filter(c.rowsAt(c.old, svc, m, key), c.mayHaveData)
		lacksData := func(n *api.Node) bool {
			return !slices.ContainsFunc(rows, func(row *api.Volume) bool { return row.NodeId == n.Id })
		}
		// Some node that may run the slot has no copy, and the nodes don't all report files at that source either.
		if slices.ContainsFunc(c.nodesOf(loss.service, loss.instead, key), lacksData) &&
			!c.isFilled(loss.service, loss.instead, key) {
			loss.rows = append(loss.rows, rows...)
			loss.isUnpinned = true
			loss.startsEmpty = true
		}
	}
	return loss
}

// isPinning reports whether a mount would tie a task that writes to it to a node.
func isPinning(stack *api.StackSpec, svc *api.ServiceSpec, m *api.Mount) bool {
	// The made-up task has only this mount, and without ReadOnly.
	task := &api.TaskSpec{Mounts: []*api.Mount{{Type: m.Type, Source: m.Source, Unpinned: m.Unpinned}}}
	return len(ownData(stack, svc.Name, task)) > 0
}

// coveredImageVolumes returns the VOLUMEs of a service's image that the release gives a writable mount for the first
// time. So far, their data is in the containers, and every update deletes it. This update is reported because an
// operator who adds a volume expects to keep the data, but the volume starts empty.
func (c *mountCheck) coveredImageVolumes(svc *api.ServiceSpec) (all []*api.DetachedData) {
	old := spec.Find(c.old.GetServices(), svc.Name)
	if old == nil || c.isRollback || svc.Mode == api.ModeJob {
		return nil
	}
	for _, m := range svc.Task.GetMounts() {
		hadTarget := func(o *api.Mount) bool { return o.Target == m.Target }
		if m.ReadOnly || m.Type == api.MountTmpfs || slices.ContainsFunc(old.Task.GetMounts(), hadTarget) {
			continue
		}
		// A task's status lists the VOLUMEs of its image that have no mount. One such task is enough for the report.
		for t := range c.view.EachTaskOf(spec.ServiceID(c.next.Name, svc.Name)) {
			if target := path.Clean(m.Target); state.Live(t) && slices.Contains(t.Status.GetImageVolumes(), target) {
				all = append(all, c.describeCovered(svc, m, t))
				break
			}
		}
	}
	return all
}

func (c *mountCheck) describeCovered(svc *api.ServiceSpec, m *api.Mount, t *api.Task) *api.DetachedData {
	target := path.Clean(m.Target)
	source := c.names.Declared(m.Source)
	advice := fmt.Sprintf("To keep that, first save it with the database's own tools or `orch cp %s FOLDER`, and "+
		"put it back after you deploy.", shellwords.Quote(t.SlotId+":"+target))
	if m.FromImage {
		key := strings.TrimPrefix(t.SlotId, t.ServiceId+".")
		advice = fmt.Sprintf("Later updates will keep it. To keep it this time, dump it with the database's own "+
			"tools, or run `orch cp -a %s - >data.tar` while nothing writes to it, and "+
			"`orch volume import %s data.tar` after you deploy. If it may be lost at each update, %s.",
			shellwords.Quote(t.SlotId+":"+target+"/."),
			api.VolumeID(c.next.Name, spec.Data{Name: source}.NameInSlot(key)), spec.WithoutImageVolumes(svc))
	}
	return &api.DetachedData{
		Service: svc.Name, Path: target, Replacement: source, StartsEmpty: true, Origin: m.Origin,
		Text: fmt.Sprintf("%s gets %s at %s; what it has there now is in its container, and is deleted with the task",
			svc.Name, describedName(source), target),
		Advice: advice,
	}
}
