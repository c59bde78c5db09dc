package volume

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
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
	own := row.NodeId == k.cfg.NodeID && (generation == row.Generation || !volumeorders.IsManaged(row))
	switch {
	case err != nil:
		return "", err
	case h.HostVolume == nil, own && volumeorders.IsGone(row, h.HostVolume):
		return "", ErrAbsent
	case h.Unowned && !(own && row.Adopted):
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
	if row.NodeId == k.cfg.NodeID { // the next generation would lack the driver and the options of this one
		if _, now, err := k.find(ctx, row, row.Generation); err != nil {
			return false, err
		} else if now != nil && now.Opaque != "" {
			return false, fmt.Errorf("orch can't write to it, as %s", now.Opaque)
		}
	}
	orders, _ := k.Orders()
	if nil == k.rows(orders).First(func(now *api.Volume) bool {
		return now.Key() == row.Key() && now.Busy() && now.Operation.Id == op.GetId() && op.Target == k.cfg.NodeID &&
			!now.Operation.Committed() && !volumeop.Of(op).KeepsData
	}) {
		return false, errors.New("its operation has ended")
	}
	defer s.stale.Set()
	switch {
	case row.Kind == api.VolumeFolder:
		if _, err := os.Stat(v.Folder); v.Folder == "" || !isAbsent(err) {
			return false, nil
		}
		return true, os.MkdirAll(v.Folder, 0o755)
	case v != nil:
		return false, nil
	case row.Kind == api.VolumeExternal:
		return true, s.CreateVolume(ctx, task.Volume{Place: row.Name()})
	}
	return true, s.CreateVolume(ctx, task.Volume{ID: row.Id, Generation: op.Generation, OnRemove: row.OnRemove})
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
