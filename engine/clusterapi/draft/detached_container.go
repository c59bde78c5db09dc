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

// coveredImageVolumes returns the VOLUMEs of a service's image that the release gives a writable mount for the first
// time, unless the new tasks inherit their data. So far, that is in the containers.
func (c *mountCheck) coveredImageVolumes(svc *api.ServiceSpec) (all []*api.DetachedData) {
	old := spec.Find(c.old.GetServices(), svc.Name)
	if old == nil || svc.Mode == api.ModeJob {
		return nil // no container keeps data: each run of a job starts with a new one
	}
	if c.isRollback {
		return nil // the operator adds no volume, but returns to one that the service had before
	}
	for _, m := range svc.Task.GetMounts() {
		hadTarget := func(o *api.Mount) bool { return o.Target == m.Target }
		if m.ReadOnly || m.Type == api.MountTmpfs || slices.ContainsFunc(old.Task.GetMounts(), hadTarget) {
			continue
		}
		// A task's status lists the VOLUMEs of its image that have no mount. One such task is enough for the report.
		for t := range c.view.EachTaskOf(spec.ServiceID(c.next.Name, svc.Name)) {
			hasData := slices.Contains(t.Status.GetImageVolumes(), path.Clean(m.Target))
			mayBeOfSidecar := !hasData && m.FromImage && len(old.Task.GetSidecars()) > 0 // no status lists those
			wouldHideData := hasData && !c.isInherited(m, t)
			if state.Live(t) && (wouldHideData || mayBeOfSidecar) {
				all = append(all, c.describeCovered(svc, m, t))
				break
			}
		}
	}
	return all
}

// isInherited reports whether the node of a task copies the data in its container to the volume of a new mount.
func (c *mountCheck) isInherited(m *api.Mount, t *api.Task) bool {
	canCopy := state.AgentSet(c.view.Node(t.NodeId)) >= keepsImageVolumesByDefault
	return m.FromImage && canCopy && c.copyWithData(m, t) == nil
}

// copyWithData returns the copy that a task's slot has of a mount's volume, unless it is empty. It is left from a
// release that was rolled back.
func (c *mountCheck) copyWithData(m *api.Mount, t *api.Task) *api.Volume {
	key := strings.TrimPrefix(t.SlotId, t.ServiceId+".")
	for _, row := range c.view.Copies(api.VolumeID(c.next.Name, spec.Data{Name: m.Source}.NameInSlot(key))) {
		isOwn := row.NodeId == t.NodeId || slices.Contains(row.Slots, t.SlotId)
		isEmpty := row.Empty && !row.Written
		isPresent := row.Exists && !row.InTrash()
		if isOwn && isPresent && !isEmpty {
			return row
		}
	}
	return nil
}

func (c *mountCheck) describeCovered(svc *api.ServiceSpec, m *api.Mount, t *api.Task) *api.DetachedData {
	target := path.Clean(m.Target)
	source := c.names.Declared(m.Source)
	advice := fmt.Sprintf("To keep that, first save it with the database's own tools or `orch cp %s FOLDER`, and "+
		"put it back after you deploy.", shellwords.Quote(t.SlotId+":"+target))
	if row := c.copyWithData(m, t); row != nil && m.FromImage {
		advice = fmt.Sprintf("The volume has older data. To keep the present data instead, first run "+
			"`orch volume rm %s`.", shellwords.Quote(row.Id))
	}
	return &api.DetachedData{
		Service: svc.Name, Path: target, Replacement: source, StartsEmpty: true, Origin: m.Origin,
		Text: fmt.Sprintf("%s gets %s at %s; what it has there now is in its container, and is deleted with the task",
			svc.Name, describedName(source), target),
		Advice: advice,
	}
}
