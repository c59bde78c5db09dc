package clusterapi

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/security/confine"
	"orch/engine/spec"
	"orch/engine/state"
)

// mayChangeData returns an error if the caller is confined, and lacks grants for the volumes that a command changes.
// Any change of a row counts as replacing its data, unless it is known to keep it.
func mayChangeData(ctx context.Context, v state.View, c *api.Command) error {
	change := cmp.Or(c.GetChangeVolumes(), c.GetChangeBackups().GetVolumes(), c.GetPutRelease().GetVolumes())
	for _, row := range slices.Concat(change.GetPut(), change.GetDelete()) {
		var err error
		switch kind := volumeop.Of(row.Operation); {
		case v.Volume(row.Key()).Busy() && row.Operation.GetOutcome() == api.OutcomeCancelled:
		case v.Volume(row.Key()) == nil && row.InTrash(): // what a cancelled operation has copied
		case row.Busy() && kind.KeepsData:
		case row.Busy() && kind.Transfers:
			err = mayTransfer(ctx, v, row)
		default:
			err = mayReplace(ctx, v, row)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// mayReplace returns an error if the caller is confined, and lacks grants of a service that mounts a row's volume.
// Whoever chooses a task's files can run code in it.
func mayReplace(ctx context.Context, v state.View, row *api.Volume) error {
	c := confinementOf(ctx, v)
	if c == nil {
		return nil
	}
	var all []*api.Reach
	for _, svc := range v.Mounters(row) {
		all = append(all, c.taskReaches(row.Stack(), svc.Name, svc.Task)...)
	}
	return c.refuse(fmt.Sprintf("replace the data of %q without the grants of the services that mount it", row.Id),
		confine.Refuse(c.holder, c.grants, all))
}

// mayTransfer returns an error if the caller is confined, and has no grant for the data that it copies.
func mayTransfer(ctx context.Context, v state.View, row *api.Volume) error {
	c := confinementOf(ctx, v)
	if c == nil {
		return nil
	}
	name := row.Name()
	all := c.withVolumes(nil, row.Stack(), func(vol *api.VolumeSpec) bool {
		prefix, _, perTask := strings.Cut(vol.Name, "${")
		return spec.MayName(vol.Name, name) || perTask && strings.HasPrefix(name, prefix)
	})
	if strings.HasPrefix(name, "/") {
		all = append(all, &api.Reach{Grant: "bind:" + name, What: fmt.Sprintf("keeps data in the node's %q", name)})
	}
	return c.refuse(fmt.Sprintf("export, import or move %q", row.Id), confine.Refuse(c.holder, c.grants, all))
}

// mayAdopt returns an error if the caller is confined, and has no grant for a Docker volume that rows take over. Its
// name may be like the stack's, but the caller chooses that.
func mayAdopt(ctx context.Context, v state.View, rows []*api.Volume) error {
	c := confinementOf(ctx, v)
	if c == nil {
		return nil
	}
	var all []*api.Reach
	for _, row := range rows {
		if row.Former != "" {
			what := fmt.Sprintf("takes over the Docker volume %q", row.Former)
			all = append(all, &api.Reach{Grant: "volume:" + row.Former, What: what})
		}
	}
	return c.refuse("adopt this volume", confine.Refuse(c.holder, c.grants, all))
}
