package clusterapi

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/spec"
	"orch/engine/state"
)

// A volume of a confined caller's own stack can lead outside it in three ways:
//   - A privileged service that an admin has deployed may run the files in it (mayReplaceData).
//   - It may really be a host's folder, which an export would read (mayCopyData).
//   - It may take over a Docker volume that belongs to someone else (mayAdopt).

// mayChangeVolumes returns an error if the caller is confined, and lacks grants for the volumes that a command changes.
func mayChangeVolumes(ctx context.Context, v state.View, c *api.Command) error {
	// A command has at most one of these changes.
	change := cmp.Or(c.GetChangeVolumes(), c.GetChangeBackups().GetVolumes(), c.GetPutRelease().GetVolumes())
	for _, row := range slices.Concat(change.GetPut(), change.GetDelete()) {
		if err := mayChangeRow(ctx, v, row); err != nil {
			return err
		}
	}
	return nil
}

// mayChangeRow checks one row that a command stores or deletes. Any change counts as replacing the volume's data,
// unless it is known to keep it.
func mayChangeRow(ctx context.Context, v state.View, row *api.Volume) error {
	stored := v.Volume(row.Key())
	if stored.Busy() && row.Operation.GetOutcome() == api.OutcomeCancelled {
		return nil // cancelling an operation leaves the data as it was
	}
	if stored == nil && row.InTrash() {
		return nil // this is what a cancelled operation has copied so far
	}
	// A row is busy while an operation, such as a move or a restore, is in progress. Package volumeop has their traits.
	kind := volumeop.Of(row.Operation)
	if row.Busy() && kind.KeepsData { // a backup that stops the tasks
		return nil
	}
	if row.Busy() && kind.Transfers { // a move: the same data goes to another node
		return mayCopyData(ctx, v, row)
	}
	return mayReplaceData(ctx, v, row)
}

// mayReplaceData returns an error if the caller is confined, and lacks grants of a service that mounts a row's volume.
// Whoever chooses a task's files can run code in it.
func mayReplaceData(ctx context.Context, v state.View, row *api.Volume) error {
	c := confinementOf(ctx, v)
	if c == nil {
		return nil
	}
	var all []*api.Reach
	for _, svc := range v.Mounters(row) {
		all = append(all, c.taskReaches(row.Stack(), svc.Name, svc.Task)...)
	}
	return c.refuse(fmt.Sprintf("replace the data of %q without the grants of the services that mount it", row.Id),
		c.checkReaches(all))
}

// mayCopyData returns an error if the caller is confined, and has no grant for the data that it copies.
func mayCopyData(ctx context.Context, v state.View, row *api.Volume) error {
	c := confinementOf(ctx, v)
	if c == nil {
		return nil
	}
	name := row.Name()
	all := c.appendVolumeReaches(nil, row.Stack(), func(vol *api.VolumeSpec) bool { return couldDeclare(vol, name) })
	if strings.HasPrefix(name, "/") { // the row of a bind mount is named after its path
		all = append(all, &api.Reach{Grant: "bind:" + name, What: fmt.Sprintf("keeps data in the node's %q", name)})
	}
	return c.refuse(fmt.Sprintf("export, import or move %q", row.Id), c.checkReaches(all))
}

// couldDeclare reports whether a row's name may come from a declaration, as data-1 does from data-{slot}. A wrong yes
// only asks for another grant, while a wrong no could expose a host's folder.
func couldDeclare(vol *api.VolumeSpec, name string) bool {
	if spec.MayName(vol.Name, name) {
		return true
	}
	// If a rename has given the slot other data, MayName no longer matches the replaced row data-1. The prefix does.
	prefix, _, hasPlaceholder := strings.Cut(vol.Name, "${")
	return hasPlaceholder && strings.HasPrefix(name, prefix)
}

// mayAdopt returns an error if the caller is confined, and has no grant for a Docker volume that rows take over. Its
// name may start with the stack's name, but that proves nothing, because the caller chooses the stack's name.
func mayAdopt(ctx context.Context, v state.View, rows []*api.Volume) error {
	c := confinementOf(ctx, v)
	if c == nil {
		return nil
	}
	var all []*api.Reach
	for _, row := range rows {
		if row.Former != "" { // the name of the existing Docker volume that has the data
			what := fmt.Sprintf("takes over the Docker volume %q", row.Former)
			all = append(all, &api.Reach{Grant: "volume:" + row.Former, What: what})
		}
	}
	return c.refuse("adopt this volume", c.checkReaches(all))
}
