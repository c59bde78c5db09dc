package volumeorders

import (
	"path"
	"slices"
	"strings"

	"orch/engine/api"
)

// noGeneration is passed for external volumes and folders, which keep their names when their data is replaced.
const noGeneration = 0

// admitExternal checks an external volume, given by its name in the runtime.
func (g Guard) admitExternal(name string) (Claim, error) {
	id := api.VolumeID(g.Stack, name)
	if incoming := g.Incoming(id, noGeneration); incoming != nil && incoming.Kind == api.VolumeExternal {
		return g.awaitCommit(id)
	}
	found, err := g.List()
	if err != nil {
		return Claim{}, err
	}
	v := At(found, name)
	var claim Claim
	if v != nil && v.ID != "" { // it has the name of a managed volume, usually of another stack
		if err := g.checkBorrowed(v); err != nil {
			return Claim{}, err
		}
		claim.Adopted = v.Unowned && g.Adopted(v.ID, v.Generation) // by the stack that it is borrowed from
	}
	row := g.Current(id)
	if !row.GetExists() {
		return claim, nil // the cluster knows of no data
	}
	if row.Kind != api.VolumeExternal {
		return Claim{}, otherKind(row)
	}
	if err := g.checkData(row, v); err != nil {
		return Claim{}, err
	}
	return claim, nil
}

// checkBorrowed returns why a task can't use a managed volume as an external one, or nil. An example is a stack that
// declares the Docker volume orch_shop_data as external in order to read the data of stack shop. Whether another task
// writes to it is checked by the runtime.
func (g Guard) checkBorrowed(v *Volume) error {
	row := g.currentGeneration(v.ID, v.Generation)
	if row == nil && g.Trashed(v.ID, v.Generation) != nil {
		return blocked("external volume %s is a copy of volume %s that is in the trash: "+
			"`orch volume ls` shows where the current one is", v.Place, v.ID)
	}
	// An operation doesn't stop the tasks of other stacks, so it could lose what they write.
	writesDuringOperation := row.Busy() && Writes(g.Spec, v.Place)
	if writesDuringOperation || g.Incoming(v.ID, v.Generation) != nil {
		return blocked("external volume %s is volume %s, whose move, import, restore or backup has to end first",
			v.Place, v.ID)
	}
	return nil
}

// Writes reports whether a task has a writable mount of a volume.
func Writes(task *api.TaskSpec, name string) bool {
	return slices.ContainsFunc(task.GetMounts(), func(m *api.Mount) bool {
		return m.Type == api.MountVolume && m.Source == name && !m.ReadOnly
	})
}

// checkFolders checks the stack's folders that overlap the source of a bind mount. A task that only reads a folder
// needs its data, too.
func (g Guard) checkFolders(source string) error {
	source = path.Clean(source)
	for _, row := range g.All {
		if row.Kind != api.VolumeFolder || row.Stack() != g.Stack || !overlap(row.Name(), source) {
			continue
		}
		if err := g.checkFolder(row); err != nil {
			return err
		}
	}
	return nil
}

// HasFolderAround reports whether a stack has a row for a clean path, or for a folder around it, that isn't in the
// trash.
func (r Rows) HasFolderAround(stack, source string) bool {
	return slices.ContainsFunc(r.All, func(row *api.Volume) bool {
		isStacksFolder := row.Kind == api.VolumeFolder && row.Stack() == stack
		return isStacksFolder && !row.InTrash() && isWithin(source, row.Name())
	})
}

func (g Guard) checkFolder(row *api.Volume) error {
	if g.Incoming(row.Id, noGeneration) != nil {
		_, err := g.awaitCommit(row.Id)
		return err
	}
	if row != g.Current(row.Id) {
		return nil // the row is in the trash or on another node, so no data is expected here
	}
	folder, err := g.Folder(row)
	if err != nil {
		return err
	}
	return g.checkData(row, folder)
}

// disturbsMove reports whether a mount writes to a folder or an external volume that another stack's move is filling.
// The copier would delete what it writes.
func (g Guard) disturbsMove(m *api.Mount, row *api.Volume) bool {
	if m.ReadOnly || row.Stack() == g.Stack { // the task's own stack waits in awaitCommit
		return false
	}
	if g.Incoming(row.Id, noGeneration) != row {
		return false // this row isn't being moved here
	}
	switch row.Kind {
	case api.VolumeFolder:
		// A bind around the folder doesn't count, as some tasks mount the host's whole file system.
		return m.Type == api.MountBind && isWithin(path.Clean(m.Source), row.Name())
	case api.VolumeExternal:
		declaresIt := func(v *api.VolumeSpec) bool { return v.External && v.Name == m.Source }
		return m.Type == api.MountVolume && m.Source == row.Name() && slices.ContainsFunc(g.Volumes, declaresIt)
	default:
		return false // a managed volume is copied to a new generation
	}
}

// isWithin reports whether a clean path is a folder itself, or below it. Nothing counts as below "/", so a
// task that mounts the host's whole file system doesn't wait for each of its folders.
func isWithin(name, folder string) bool { return strings.HasPrefix(name+"/", folder+"/") }

func overlap(a, b string) bool { return isWithin(a, b) || isWithin(b, a) }
