package volumeorders

import (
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

func (g Guard) admitVolume(v *api.VolumeSpec) (Claim, error) {
	if v.External {
		return g.admitExternal(v.Name)
	}
	return g.admitManaged(v.Name)
}

// otherKind returns the error for a volume that was declared external and isn't any more, or the other way round.
func otherKind(row *api.Volume) error {
	return blocked("the data of volume %s is in a volume that is %s: declare it as before, "+
		"or give that data up: `orch volume abandon %s`", row.Id, row.Kind, row.Id)
}

// awaitCommit lets a task be prepared for a volume that an operation is still filling, but not start.
func (g Guard) awaitCommit(id string) (Claim, error) {
	if g.Starting {
		return Claim{}, blocked("volume %s is still being copied to this node", id)
	}
	return Claim{Incoming: true}, nil
}

// checkData returns an error unless v, which may be nil, has the data of a row.
func (g Guard) checkData(row *api.Volume, v *Volume) error {
	if g.Damage != nil {
		return Blocked(g.Damage.Error()) // without the node's record, any copy may be a replaced one
	}
	// The node's own record knows this first. The row only says Outdated once the leader has a report of it.
	if row.Outdated || !g.ReplacedAt(row.Id, row.Generation).IsZero() {
		return blocked("another copy has replaced volume %s on this node, which the cluster has forgotten "+
			"in a restore: choose one with `orch volume adopt %s --node NODE`", row.Id, row.Id)
	}
	if !row.Exists {
		return nil // the node has never had the volume, so there is no data to miss
	}
	held, err := g.Examine(row, v)
	switch {
	case err != nil:
		return blocked("cannot tell whether volume %s has its data: %v", row.Id, err)
	case !IsGone(row, held):
		return nil
	case held == nil:
		return Gone(row.Id)
	}
	// Something is there, but it is empty and not the folder that had the data; see IsGone.
	return blocked("volume %s had data, but %s is now another, empty folder: mount its disk, put the data back, "+
		"or start with an empty one: `orch volume abandon %s`", row.Id, v.Folder, row.Id)
}
