package volume

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"orch/agent/task"
	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/api/volumeorders"
)

// ErrAbsent means that a volume isn't on this node.
var ErrAbsent = errors.New("it is not on this node")

// openTimeout is how long Folder waits for a disk. Unlike a scan, its callers don't try again.
const openTimeout = time.Minute

// Folder returns the folder on this host of a row's generation. Folders and external volumes have only one. It fails
// if orch can't read the folder, and with ErrAbsent if there is none, or if the row's data is gone from it.
func (k *Keeper) Folder(ctx context.Context, row *api.Volume, generation uint64) (string, error) {
	folder, err := k.folder(ctx, row, generation)
	if err != nil {
		return "", fmt.Errorf("cannot open volume %s: %w", row.Id, err)
	}
	return folder, nil
}

func (k *Keeper) folder(ctx context.Context, row *api.Volume, generation uint64) (string, error) {
	s, v, err := k.find(ctx, row, generation)
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	h, err := k.examineUntil(ctx, s, row, v)
	// What the row says about its data doesn't apply to a copy that an operation is filling.
	isRowsData := row.NodeId == k.cfg.NodeID && (generation == row.Generation || !volumeorders.IsManaged(row))
	isAdopted := isRowsData && row.Adopted
	switch {
	case err != nil:
		return "", err
	case h.HostVolume == nil, isRowsData && volumeorders.IsGone(row, h.HostVolume):
		return "", ErrAbsent
	case h.Unowned && !isAdopted:
		return "", fmt.Errorf("no cluster owns Docker's volume %s", v.Place)
	case v.Opaque != "":
		return "", fmt.Errorf("orch can't read it, as %s", v.Opaque)
	case h.Mark == "":
		return "", fmt.Errorf("orch may not read %s: run it as root on this node (%w)", v.Folder, fs.ErrPermission)
	}
	return v.Folder, nil
}

// Place returns the name that a row's copy has in its runtime. It fails with ErrAbsent if there is none.
func (k *Keeper) Place(ctx context.Context, row *api.Volume) (string, error) {
	_, v, err := k.find(ctx, row, row.Generation)
	if err != nil {
		return "", err
	}
	if v == nil {
		return "", ErrAbsent
	}
	return v.Place, nil
}

// find returns the runtime of a row, and the volume of one of its generations, or nil.
func (k *Keeper) find(ctx context.Context, row *api.Volume, generation uint64) (*store, *task.Volume, error) {
	s := k.store(row.Runtime)
	if s == nil {
		return nil, nil, fmt.Errorf("this node has no runtime %q", row.Runtime)
	}
	if row.Kind == api.VolumeFolder {
		v, err := folderOf(ctx, s, row)
		return s, v, err
	}
	found, err := list(ctx, s)
	if row.Kind == api.VolumeExternal {
		return s, volumeorders.At(found, row.Name()), err
	}
	orders, _ := k.Orders()
	return s, k.rows(orders).GenerationIn(found, row.Id, generation), err
}

// Create creates the volume that a row's operation brings to this node, unless it exists, and returns its folder. It
// fails once the orders no longer have that operation, so nothing is created that no row accounts for.
func (k *Keeper) Create(ctx context.Context, row *api.Volume) (folder string, created bool, err error) {
	if created, err = k.create(ctx, row); err != nil {
		return "", false, fmt.Errorf("cannot create volume %s: %w", row.Id, err)
	}
	folder, err = k.Folder(ctx, row, row.Operation.Generation)
	return folder, created, err
}

func (k *Keeper) create(ctx context.Context, row *api.Volume) (created bool, err error) {
	unlock, err := k.busy.Lock(ctx, "volume "+row.Id)
	if err != nil {
		return false, err
	}
	defer unlock()
	op := row.GetOperation()
	s, v, err := k.find(ctx, row, op.GetGeneration())
	if err != nil {
		return false, err
	}
	if row.NodeId == k.cfg.NodeID {
		_, current, err := k.find(ctx, row, row.Generation)
		if err != nil {
			return false, err
		}
		if current != nil && current.Opaque != "" { // The next generation would lack its driver and its options.
			return false, fmt.Errorf("orch can't write to it, as %s", current.Opaque)
		}
	}
	if !k.isFilling(row) {
		return false, errors.New("its operation has ended")
	}
	defer s.stale.Set()
	switch {
	case row.Kind == api.VolumeFolder:
		if v.Folder == "" { // The runtime doesn't share this host's files, which Folder then reports.
			return false, nil
		}
		if _, err := os.Stat(v.Folder); !isAbsent(err) {
			return false, nil
		}
		return true, os.MkdirAll(v.Folder, 0o755)
	case v != nil: // It exists already.
		return false, nil
	case row.Kind == api.VolumeExternal:
		return true, s.CreateVolume(ctx, task.Volume{Place: row.Name()})
	}
	return true, s.CreateVolume(ctx, task.Volume{ID: row.Id, Generation: op.Generation, OnRemove: row.OnRemove})
}

// isFilling reports whether the newest orders still have a row's operation write a new copy on this node.
func (k *Keeper) isFilling(row *api.Volume) bool {
	op := row.GetOperation()
	orders, _ := k.Orders()
	return slices.ContainsFunc(orders.GetVolumes(), func(newest *api.Volume) bool {
		isSameOperation := newest.Key() == row.Key() && newest.Busy() && newest.Operation.Id == op.GetId()
		if !isSameOperation || newest.Operation.Committed() {
			return false
		}
		return op.Target == k.cfg.NodeID && !volumeop.Of(op).KeepsData
	})
}

// RemoveExternal deletes the external volume that Create has created for a move which then failed.
func (k *Keeper) RemoveExternal(ctx context.Context, row *api.Volume) error {
	orders, _ := k.Orders()
	if row.Kind != api.VolumeExternal || k.rows(orders).Current(row.Id) != nil {
		return fmt.Errorf("cannot remove volume %s: it isn't left over from a move", row.Id)
	}
	s, v, err := k.find(ctx, row, 0)
	if err != nil || v == nil {
		return err
	}
	return s.RemoveVolume(ctx, *v)
}
