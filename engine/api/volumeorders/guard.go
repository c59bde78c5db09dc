package volumeorders

import (
	"path"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
)

// Docker creates an empty volume whenever a container mounts a missing one, so a database could start empty without
// anybody noticing. The guard prevents that. It compares three things: the generation that the task is assigned, the
// rows in the node's orders (see Rows), and what is on the disk.
//
// For example, a move takes shop/data from node a to node b, where it becomes generation 1. While the data is being
// copied, the new task on b may be prepared but not started. After the commit it may start, provided that b still has
// the copy. A task on a that asks for generation 0 is then blocked, because that copy is in the trash.
//
// A managed volume is one that orch creates. An external volume and a folder of the host are only used. A row Exists
// once its node has had the copy, which may then hold data.

// Guard keeps a task from starting without its data. Agents and the simulator only differ in how they look at a disk.
type Guard struct {
	Rows

	// These describe the task, as its assignment does.
	Stack       string
	Spec        *api.TaskSpec
	Volumes     []*api.VolumeSpec
	Generations map[string]uint64 // by id of a managed volume; 0 if it has no entry
	Starting    bool              // it is about to start; false: it is only being prepared

	// ReplacedAt returns when a copy on the node was replaced, or the zero time.
	ReplacedAt func(id string, generation uint64) time.Time
	// Damage is why the node doesn't know which copies were replaced, or nil.
	Damage error

	// List returns the volumes of the task's runtime. Like Folder and Examine, it is only called if the decision
	// depends on it, because runtimes and disks may hang.
	List func() ([]Volume, error)
	// Folder returns the folder of a row in the form of a volume. It may not exist.
	Folder func(row *api.Volume) (*Volume, error)
	// Examine returns what the node holds of a row in v, or nil if v is nil or doesn't exist.
	Examine func(row *api.Volume, v *Volume) (*api.HostVolume, error)
}

// Admit returns what the runtime has to know about the task's volumes, by their names. The error is a Blocked if the
// task must wait for its data. Any other error comes from List or Folder.
func (g Guard) Admit() (map[string]Claim, error) {
	claims := map[string]Claim{}
	for _, v := range g.Volumes {
		claim, err := g.admitVolume(v)
		if err != nil {
			return nil, err
		}
		claims[v.Name] = claim
	}
	for _, m := range g.Spec.GetMounts() {
		// Folders and external volumes belong to the host, so another stack may be moving data into this one.
		if row := g.First(func(row *api.Volume) bool { return g.disturbsMove(m, row) }); row != nil {
			return nil, blocked("volume %s is being copied to %s on this node: its move has to end first",
				row.Id, row.Name())
		}
		// An unpinned folder is declared to have the same content on every node, so there is no data to miss.
		if m.Type == api.MountBind && !m.Unpinned {
			if err := g.checkFolders(m.Source); err != nil {
				return nil, err
			}
		}
	}
	return claims, nil
}

// admitVolume checks one volume. Here and below, a claim only counts if the error is nil.
func (g Guard) admitVolume(v *api.VolumeSpec) (Claim, error) {
	if v.External {
		return g.admitExternal(v.Name)
	}
	return g.admitManaged(v.Name)
}

// admitManaged checks a managed volume against the rows first, and only then looks at the disk.
func (g Guard) admitManaged(name string) (Claim, error) {
	id := api.VolumeID(g.Stack, name)
	generation := g.Generations[id]
	row := g.Current(id)
	if row != nil && !IsManaged(row) { // it was declared as external before
		if row.Exists {
			return Claim{}, otherKind(row)
		}
		row = nil // it has no data to protect
	}
	// The task's generation is either still arriving, current, in the trash, or unknown. During an import or a restore,
	// the current row still has the old generation, and that must not block the new task's preparation.
	if g.Incoming(id, generation) != nil {
		return g.awaitCommit(id)
	}
	if row != nil && row.Generation == generation {
		return g.admitCurrent(row)
	}
	if g.Trashed(id, generation) != nil {
		return Claim{}, blocked("volume %s is in the trash on this node: `orch volume undelete %s` brings it back",
			id, id)
	}
	if row == nil && generation == 0 {
		return Claim{}, nil // no row knows of any data, as for a volume that isn't pinned
	}
	return Claim{}, blocked("this task is for generation %d of volume %s, which isn't the current one on this node: "+
		"see `orch volume ls`", generation, id)
}

// admitCurrent checks that the task's runtime has the data of the row that the task is meant for.
func (g Guard) admitCurrent(row *api.Volume) (Claim, error) {
	if row.Exists && row.Runtime != g.Spec.Runtime {
		return Claim{}, blocked("the data of volume %s is in runtime %s, and this task has runtime %s: "+
			"go back to that runtime, or start with an empty volume: `orch volume abandon %s`",
			row.Id, row.Runtime, g.Spec.Runtime, row.Id)
	}
	found, err := g.List()
	if err != nil {
		return Claim{}, err
	}
	v := g.GenerationIn(found, row.Id, row.Generation)
	// An operator has chosen this copy with `orch volume adopt`, so the two checks for foreign data are skipped.
	if row.Adopted {
		return Claim{Exists: row.Exists, Adopted: true, Former: row.Former}, g.checkData(row, v)
	}
	// Data that the cluster hasn't created is neither used nor passed over without an operator's decision. It may be in
	// a Docker volume that the playbook names with `formerly`, or in one that has the right name but no labels.
	if former, _ := g.FormerIn(found, row.Id, row.Generation); former != nil {
		return Claim{}, blocked("the Docker volume %s may hold the data of volume %s: use it with `orch volume adopt "+
			"%[2]s`, or start with an empty one: `orch volume abandon %[2]s`", former.Place, row.Id)
	}
	if v != nil && v.Unowned {
		return Claim{}, Unowned(row.Id, v.Place)
	}
	return Claim{Exists: row.Exists}, g.checkData(row, v)
}

// admitExternal checks an external volume, given by its name in the runtime.
func (g Guard) admitExternal(name string) (Claim, error) {
	id := api.VolumeID(g.Stack, name)
	// External volumes and folders have no generations, so the 0 is ignored, here and below.
	if incoming := g.Incoming(id, 0); incoming != nil && incoming.Kind == api.VolumeExternal {
		return g.awaitCommit(id)
	}
	found, err := g.List()
	if err != nil {
		return Claim{}, err
	}
	v := At(found, name)
	if v != nil && v.ID != "" { // it has the name of a managed volume, usually of another stack
		if err := g.checkBorrowed(v); err != nil {
			return Claim{}, err
		}
	}
	// An unowned volume has no labels, so its ID comes from its name. It may be borrowed once its stack has adopted it.
	claim := Claim{Adopted: v != nil && v.Unowned && g.Adopted(v.ID, v.Generation)}
	row := g.Current(id)
	if !row.GetExists() {
		return claim, nil // the cluster knows of no data
	}
	if row.Kind != api.VolumeExternal {
		return Claim{}, otherKind(row)
	}
	return claim, g.checkData(row, v)
}

// otherKind returns the error for a volume that was declared external and isn't any more, or the other way round.
func otherKind(row *api.Volume) error {
	return blocked("the data of volume %s is in a volume that is %s: declare it as before, "+
		"or give that data up: `orch volume abandon %s`", row.Id, row.Kind, row.Id)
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

func (g Guard) checkFolder(row *api.Volume) error {
	if g.Incoming(row.Id, 0) != nil {
		_, err := g.awaitCommit(row.Id)
		return err
	}
	if row != g.Current(row.Id) {
		return nil // it is in the trash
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
	if m.ReadOnly || row.Stack() == g.Stack || g.Incoming(row.Id, 0) != row {
		return false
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

// isWithin reports whether a clean path is a folder itself, or below it. Nothing counts as below "/".
func isWithin(name, folder string) bool { return strings.HasPrefix(name+"/", folder+"/") }

func overlap(a, b string) bool { return isWithin(a, b) || isWithin(b, a) }

// awaitCommit lets a task be prepared for a volume that an operation is still filling, but not start.
func (g Guard) awaitCommit(id string) (Claim, error) {
	if g.Starting {
		return Claim{}, blocked("volume %s is still being copied to this node", id)
	}
	return Claim{Incoming: true}, nil
}

// checkData returns an error unless v, which may be nil, has the data of a row.
func (g Guard) checkData(row *api.Volume, v *Volume) error {
	switch {
	case g.Damage != nil:
		return Blocked(g.Damage.Error())
	// The node's own record (ReplacedAt) knows this first. The row only says Outdated once the leader has a report of
	// it.
	case row.Outdated || !g.ReplacedAt(row.Id, row.Generation).IsZero():
		return blocked("another copy has replaced volume %s on this node, which the cluster has forgotten "+
			"in a restore: choose one with `orch volume adopt %s --node NODE`", row.Id, row.Id)
	case !row.Exists:
		return nil // the node has never had the volume, so there is no data to miss
	}
	h, err := g.Examine(row, v)
	switch {
	case err != nil:
		return blocked("cannot tell whether volume %s has its data: %v", row.Id, err)
	case !IsGone(row, h):
		return nil
	case h == nil:
		return Gone(row.Id)
	}
	// Something is there, but it is empty and not the folder that had the data; see IsGone.
	return blocked("volume %s had data, but %s is now another, empty folder: mount its disk, put the data back, "+
		"or start with an empty one: `orch volume abandon %s`", row.Id, v.Folder, row.Id)
}
