package volumeorders

import (
	"path"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
)

// Guard keeps a task from starting without its data. Agents and the simulator only differ in how they look at a disk.
type Guard struct {
	Rows

	// These describe the task, as its assignment does.
	Stack       string
	Spec        *api.TaskSpec
	Volumes     []*api.VolumeSpec
	Generations map[string]uint64
	Starting    bool // it is about to start; false: it is only being prepared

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
		check := g.managed
		if v.External {
			check = g.external
		}
		claim, err := check(v.Name)
		if err != nil {
			return nil, err
		}
		claims[v.Name] = claim
	}
	for _, m := range g.Spec.GetMounts() {
		if row := g.First(func(row *api.Volume) bool { return g.intrudes(m, row) }); row != nil {
			return nil, blocked("volume %s is being copied to %s on this node: its move has to end first",
				row.Id, row.Name())
		}
		if m.Type == api.MountBind && !m.Unpinned {
			if err := g.folders(m.Source); err != nil {
				return nil, err
			}
		}
	}
	return claims, nil
}

func (g Guard) managed(name string) (none Claim, err error) {
	id := api.VolumeID(g.Stack, name)
	row, generation := g.Current(id), g.Generations[id]
	if row != nil && !IsManaged(row) {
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
	case row.Exists && row.Runtime != g.Spec.Runtime:
		return none, blocked("the data of volume %s is in runtime %s, and this task has runtime %s: "+
			"go back to that runtime, or start with an empty volume: `orch volume abandon %s`",
			id, row.Runtime, g.Spec.Runtime, id)
	}
	found, err := g.List()
	if err != nil {
		return none, err
	}
	v := g.GenerationIn(found, id, generation)
	switch former, _ := g.FormerIn(found, id, generation); {
	case former != nil && !row.Adopted:
		return none, blocked("the Docker volume %s may hold the data of volume %s: use it with `orch volume adopt "+
			"%[2]s`, or start with an empty one: `orch volume abandon %[2]s`", former.Place, id)
	case v != nil && v.Unowned && !row.Adopted:
		return none, Unowned(id, v.Place)
	case row.Adopted:
		return Claim{Exists: row.Exists, Adopted: true, Former: row.Former}, g.present(row, v)
	}
	return Claim{Exists: row.Exists}, g.present(row, v)
}

func (g Guard) external(name string) (none Claim, err error) {
	id := api.VolumeID(g.Stack, name)
	if g.Incoming(id, 0).GetKind() == api.VolumeExternal {
		return g.awaitCommit(id)
	}
	found, err := g.List()
	if err != nil {
		return none, err
	}
	v := At(found, name)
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
		err = g.present(row, v)
	}
	return Claim{Adopted: v != nil && v.Unowned && g.Adopted(v.ID, v.Generation)}, err
}

// otherKind returns the error for a volume that was declared external and isn't any more, or the other way round.
func otherKind(row *api.Volume) error {
	return blocked("the data of volume %s is in a volume that is %s: declare it as before, "+
		"or give that data up: `orch volume abandon %s`", row.Id, row.Kind, row.Id)
}

// borrow returns why a task can't use a volume of the cluster as an external one, or nil. The runtime looks for other
// writers.
func (g Guard) borrow(v *Volume) error {
	row := g.Current(v.ID)
	switch is := row != nil && row.Generation == v.Generation; {
	case !is && g.Trashed(v.ID, v.Generation) != nil:
		return blocked("external volume %s is a copy of volume %s that is in the trash: "+
			"`orch volume ls` shows where the current one is", v.Place, v.ID)
	case g.Incoming(v.ID, v.Generation) != nil, is && row.Busy() && Writes(g.Spec, v.Place):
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

// folders checks the stack's folders that a bind has, is in, or contains. A task that only reads one needs it, too.
func (g Guard) folders(source string) error {
	source = path.Clean(source)
	for _, row := range g.All {
		if row.Kind != api.VolumeFolder || row.Stack() != g.Stack || !overlap(row.Name(), source) {
			continue
		}
		var err error
		if g.Incoming(row.Id, 0) != nil {
			_, err = g.awaitCommit(row.Id)
		} else if row == g.Current(row.Id) {
			var v *Volume
			if v, err = g.Folder(row); err == nil {
				err = g.present(row, v)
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
func (g Guard) intrudes(m *api.Mount, row *api.Volume) bool {
	if m.ReadOnly || row.Stack() == g.Stack || g.Incoming(row.Id, 0) != row {
		return false
	}
	if row.Kind == api.VolumeFolder {
		return m.Type == api.MountBind && strings.HasPrefix(path.Clean(m.Source)+"/", row.Name()+"/")
	}
	return row.Kind == api.VolumeExternal && m.Type == api.MountVolume && m.Source == row.Name() &&
		slices.ContainsFunc(g.Volumes, func(v *api.VolumeSpec) bool { return v.External && v.Name == m.Source })
}

// overlap reports whether two clean paths are the same, or one is below the other. Nothing counts as below "/".
func overlap(a, b string) bool {
	return strings.HasPrefix(a+"/", b+"/") || strings.HasPrefix(b, a+"/")
}

// awaitCommit lets a task be prepared for a volume that an operation is still filling, but not start.
func (g Guard) awaitCommit(id string) (Claim, error) {
	if g.Starting {
		return Claim{}, blocked("volume %s is still being copied to this node", id)
	}
	return Claim{Incoming: true}, nil
}

// present returns an error unless v, which may be nil, has the data of a row.
func (g Guard) present(row *api.Volume, v *Volume) error {
	switch {
	case g.Damage != nil:
		return Blocked(g.Damage.Error())
	case row.Outdated || !g.ReplacedAt(row.Id, row.Generation).IsZero():
		return blocked("another copy has replaced volume %s on this node, which the cluster has forgotten "+
			"in a restore: choose one with `orch volume adopt %s --node NODE`", row.Id, row.Id)
	case !row.Exists:
		return nil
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
	return blocked("volume %s had data, but %s is now another, empty folder: mount its disk, put the data back, "+
		"or start with an empty one: `orch volume abandon %s`", row.Id, v.Folder, row.Id)
}
