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
// time. So far, their data is in the containers, and every update deletes it. This update is reported because an
// operator who adds a volume expects to keep the data, but the volume starts empty.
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
			api.VolumeID(c.next.Name, spec.Data{Name: source}.NameInSlot(key)), spec.ImageVolumesOptOut(svc))
	}
	return &api.DetachedData{
		Service: svc.Name, Path: target, Replacement: source, StartsEmpty: true, Origin: m.Origin,
		Text: fmt.Sprintf("%s gets %s at %s; what it has there now is in its container, and is deleted with the task",
			svc.Name, describedName(source), target),
		Advice: advice,
	}
}
