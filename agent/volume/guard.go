package volume

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"

	"orch/agent/task"
	"orch/engine/api"
	"orch/engine/api/volumeorders"
)

// Admit decides whether a task may be prepared, or with starting whether it may start now. It returns what the runtime
// has to know about the task's volumes, by their names. The error is a task.Blocked if the task must wait for its data.
func (k *Keeper) Admit(ctx context.Context, t *task.Task, starting bool) (map[string]task.Claim, error) {
	orders, _ := k.Orders()
	s := k.store(t.Spec.GetRuntime())
	if orders == nil || s == nil {
		return nil, nil // the runtime itself refuses unowned volumes
	}
	g := guard{
		Rows: k.rows(orders), k: k, s: s, t: t, starting: starting,
		found: sync.OnceValues(func() ([]task.Volume, error) { return list(ctx, s) }),
	}
	claims := map[string]task.Claim{}
	for _, v := range t.Volumes {
		check := g.managed
		if v.External {
			check = g.external
		}
		claim, err := check(ctx, v.Name)
		if err != nil {
			return nil, err
		}
		claims[v.Name] = claim
	}
	for _, m := range t.Spec.GetMounts() {
		if row := g.First(func(row *api.Volume) bool { return g.intrudes(m, row) }); row != nil {
			return nil, blocked("volume %s is being copied to %s on this node: its move has to end first",
				row.Id, row.Name())
		}
		if m.Type == api.MountBind && !m.Unpinned {
			if err := g.folders(ctx, m.Source); err != nil {
				return nil, err
			}
		}
	}
	return claims, nil
}

// guard is the state of one call of Admit.
type guard struct {
	volumeorders.Rows
	k        *Keeper
	s        *store
	t        *task.Task
	starting bool
	found    func() ([]task.Volume, error) // the volumes of the task's runtime
}

func blocked(format string, args ...any) error { return task.Blocked(fmt.Sprintf(format, args...)) }

func (g guard) managed(ctx context.Context, name string) (none task.Claim, err error) {
	id, generation := g.t.VolumeID(name), g.t.Generation(name)
	row := g.Current(id)
	if row != nil && !volumeorders.IsManaged(row) {
		if row.Exists {
			return none, otherKind(row)
		}
		row = nil
	}
	switch is := row != nil && row.Generation == generation; {
	case g.Incoming(id, generation) != nil:
		return g.awaitCommit(id)
	case !is && g.Trashed(id, generation) != nil:
		return none, blocked("volume %s is in the trash on this node: `orch volume undelete %s` brings it back", id, id)
	case !is && (row != nil || generation > 0):
		return none, blocked("this task is for generation %d of volume %s, which isn't the current one on this node: "+
			"see `orch volume ls`", generation, id)
	case !is:
		return none, nil
	case row.Exists && row.Runtime != g.s.Name():
		return none, blocked("the data of volume %s is in runtime %s, and this task has runtime %s: "+
			"go back to that runtime, or start with an empty volume: `orch volume abandon %s`",
			id, row.Runtime, g.s.Name(), id)
	}
	found, err := g.found()
	if err != nil {
		return none, err
	}
	v := generationIn(g.Rows, found, id, generation)
	switch former, _ := formerIn(g.Rows, found, id, generation); {
	case former != nil && !row.Adopted:
		return none, blocked("the Docker volume %s may hold the data of volume %s: use it with `orch volume adopt "+
			"%[2]s`, or start with an empty one: `orch volume abandon %[2]s`", former.Place, id)
	case v != nil && v.Unowned && !row.Adopted:
		return none, task.Unowned(id, v.Place)
	case row.Adopted:
		return task.Claim{Exists: row.Exists, Adopted: true, Former: row.Former}, g.present(ctx, row, v)
	}
	return task.Claim{Exists: row.Exists}, g.present(ctx, row, v)
}

func (g guard) external(ctx context.Context, name string) (none task.Claim, err error) {
	id := g.t.VolumeID(name)
	if g.Incoming(id, 0).GetKind() == api.VolumeExternal {
		return g.awaitCommit(id)
	}
	found, err := g.found()
	if err != nil {
		return none, err
	}
	v := at(found, name)
	if v != nil && v.ID != "" {
		if err := g.borrow(v); err != nil {
			return none, err
		}
	}
	row := g.Current(id)
	switch {
	case !row.GetExists():
	case row.Kind != api.VolumeExternal:
		err = otherKind(row)
	default:
		err = g.present(ctx, row, v)
	}
	return task.Claim{Adopted: v != nil && v.Unowned && g.Adopted(v.ID, v.Generation)}, err
}

// otherKind returns the error for a volume that was declared external and isn't any more, or the other way round.
func otherKind(row *api.Volume) error {
	return blocked("the data of volume %s is in a volume that is %s: declare it as before, "+
		"or give that data up: `orch volume abandon %s`", row.Id, row.Kind, row.Id)
}

// borrow returns why a task can't use a volume of the cluster as an external one, or nil. The runtime looks for other
// writers.
func (g guard) borrow(v *task.Volume) error {
	row := g.Current(v.ID)
	switch is := row != nil && row.Generation == v.Generation; {
	case !is && g.Trashed(v.ID, v.Generation) != nil:
		return blocked("external volume %s is a copy of volume %s that is in the trash: "+
			"`orch volume ls` shows where the current one is", v.Place, v.ID)
	case g.Incoming(v.ID, v.Generation) != nil, is && row.Busy() && g.t.Writes(v.Place):
		return blocked("external volume %s is volume %s, whose move, import, restore or backup has to end first",
			v.Place, v.ID)
	}
	return nil
}

// folders checks the stack's folders that a bind has, is in, or contains. A task that only reads one needs it, too.
func (g guard) folders(ctx context.Context, source string) error {
	source = path.Clean(source)
	for _, row := range g.All {
		if row.Kind != api.VolumeFolder || row.Stack() != g.t.Stack || !overlap(row.Name(), source) {
			continue
		}
		var err error
		if g.Incoming(row.Id, 0) != nil {
			_, err = g.awaitCommit(row.Id)
		} else if row == g.Current(row.Id) {
			var v *task.Volume
			if v, err = folderOf(ctx, g.s, row); err == nil {
				err = g.present(ctx, row, v)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// intrudes reports whether a mount writes to a folder or an external volume that another stack's move is filling. The
// copier would delete what it writes. A bind around the folder doesn't count: some have the host's whole file system.
func (g guard) intrudes(m *api.Mount, row *api.Volume) bool {
	if m.ReadOnly || row.Stack() == g.t.Stack || g.Incoming(row.Id, 0) != row {
		return false
	}
	if row.Kind == api.VolumeFolder {
		return m.Type == api.MountBind && strings.HasPrefix(path.Clean(m.Source)+"/", row.Name()+"/")
	}
	return row.Kind == api.VolumeExternal && m.Type == api.MountVolume && m.Source == row.Name() &&
		slices.ContainsFunc(g.t.Volumes, func(v *api.VolumeSpec) bool { return v.External && v.Name == m.Source })
}

// overlap reports whether two clean paths are the same, or one is below the other. Nothing counts as below "/".
func overlap(a, b string) bool {
	return strings.HasPrefix(a+"/", b+"/") || strings.HasPrefix(b, a+"/")
}

// awaitCommit lets a task be prepared for a volume that an operation is still filling, but not start.
func (g guard) awaitCommit(id string) (task.Claim, error) {
	if g.starting {
		return task.Claim{}, blocked("volume %s is still being copied to this node", id)
	}
	return task.Claim{Incoming: true}, nil
}

// present returns an error unless v, which may be nil, has the data of a row.
func (g guard) present(ctx context.Context, row *api.Volume, v *task.Volume) error {
	switch {
	case g.k.damage != nil:
		return task.Blocked(g.k.damage.Error())
	case row.Outdated || !g.k.replacedAt(row.Id, row.Generation).IsZero():
		return blocked("another copy has replaced volume %s on this node, which the cluster has forgotten "+
			"in a restore: choose one with `orch volume adopt %s --node NODE`", row.Id, row.Id)
	case !row.Exists:
		return nil
	}
	h, err := g.k.examine(ctx, g.s, row, v)
	switch {
	case err != nil:
		return blocked("cannot tell whether volume %s has its data: %v", row.Id, err)
	case !volumeorders.IsGone(row, h.HostVolume):
		return nil
	case h.HostVolume == nil:
		return task.Gone(row.Id)
	}
	return blocked("volume %s had data, but %s is now another, empty folder: mount its disk, put the data back, "+
		"or start with an empty one: `orch volume abandon %s`", row.Id, h.folder, row.Id)
}
