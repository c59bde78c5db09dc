package volume

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/agent/task"
	"orch/engine/api"
	"orch/engine/api/volumeorders"
	"orch/internal/wake"
)

const (
	// scanEvery is the interval of scans on a node with rows, and idleScanEvery that on other nodes.
	scanEvery     = 10 * time.Second
	idleScanEvery = time.Minute
	// scanTimeout is how long a runtime may take to list its volumes, and folderTimeout how long a folder may take.
	scanTimeout   = 20 * time.Second
	folderTimeout = 2 * time.Second
)

// holding is a volume that the node holds.
type holding struct {
	*api.HostVolume
	folder string // empty: unknown
	isFile bool   // folder is a single file, which a task may bind
}

// scanLoop scans a runtime whenever it is stale, and at intervals, until ctx ends.
func (k *Keeper) scanLoop(ctx context.Context, s *store) {
	for {
		var due <-chan time.Time
		if orders, _ := k.Orders(); len(orders.GetVolumes()) > 0 {
			due = time.After(wake.Aligned(scanEvery))
		} else if orders != nil {
			due = time.After(wake.Aligned(idleScanEvery))
		}
		select {
		case <-ctx.Done():
			return
		case <-s.stale.C():
		case <-due:
		}
		if orders, _ := k.Orders(); orders != nil {
			k.scan(ctx, s, orders)
		}
		k.noteReadFolders(ctx, s)
	}
}

// scan stores what a runtime holds, for the next report.
func (k *Keeper) scan(ctx context.Context, s *store, orders *api.VolumeOrders) {
	r := k.rows(orders)
	all, err := k.holdings(ctx, s, r)
	if err != nil {
		k.cfg.Logger.Debug("cannot list volumes", "runtime", s.Name(), "error", err) // the node's facts say why
		// Reports must leave this runtime out, or the engine would conclude that its volumes are gone.
		orders = nil
	}
	var held []*api.HostVolume
	for _, h := range all {
		held = append(held, h.HostVolume)
		if r.Trashed(h.Id, h.Generation).GetTrash().GetPurge() {
			s.dirty.Set()
		}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	equal := func(a, b *api.HostVolume) bool { return proto.Equal(a, b) }
	// Report compares the pointers too: it leaves a runtime out until that is scanned under the newest orders, even if
	// they equal the previous ones. So the first scan under new orders always changes the report.
	hasOtherOrders := s.scanned != orders
	if hasOtherOrders || !slices.EqualFunc(s.held, held, equal) {
		s.scanned = orders
		s.held = held
		k.changed.Set()
	}
}

// list returns the volumes of a runtime.
func list(ctx context.Context, s *store) ([]task.Volume, error) {
	ctx, cancel := context.WithTimeout(ctx, scanTimeout)
	defer cancel()
	return s.Volumes(ctx)
}

// holdings returns the managed and the unowned volumes of a runtime, and those of its rows' external and former
// volumes and folders that exist, sorted. One whose folder can't be read is included without a mark, because it would
// otherwise count as lost.
func (k *Keeper) holdings(ctx context.Context, s *store, r volumeorders.Rows) (all []holding, err error) {
	found, err := list(ctx, s)
	if err != nil {
		return nil, err
	}
	for i, v := range found {
		// If several volumes claim to be the same generation, only the one that GenerationIn chooses counts.
		if v.ID == "" || r.GenerationIn(found, v.ID, v.Generation) != &found[i] {
			continue
		}
		if r.MayPurge(s.Name(), v.ID, v.Generation, v.Unowned) {
			// A purge may fail after it has deleted the folder. If the volume then counted as absent, no scan would
			// retry the purge, and the engine would delete the row, so the runtime would list the volume forever.
			// Without a folder to read, examine reports it as held.
			v.Folder = ""
		}
		h, _ := k.examine(ctx, s, &api.Volume{Id: v.ID, Kind: api.VolumeManaged, Generation: v.Generation}, &v)
		all = k.appendIfHeld(all, h)
	}
	for _, row := range r.All {
		if row.Runtime != s.Name() {
			continue
		}
		v, err := findByName(ctx, s, r, row, found)
		if err != nil {
			return nil, err
		}
		h, _ := k.examine(ctx, s, row, v)
		all = k.appendIfHeld(all, h)
	}
	return sortedWithoutDuplicates(all), nil
}

// appendIfHeld appends a result of examine with the time at which it was replaced, if any, unless it is absent.
func (k *Keeper) appendIfHeld(all []holding, h holding) []holding {
	if h.HostVolume == nil {
		return all
	}
	if at := k.replacedAt(h.Id, h.Generation); !at.IsZero() {
		h.ReplacedAt = timestamppb.New(at)
	}
	return append(all, h)
}

// sortedWithoutDuplicates sorts holdings in place, and keeps one for each volume.
//
// Duplicates come from several rows that name the same volume, so it doesn't matter which one stays. A former volume
// never competes with one that is listed under the same id and generation, because GenerationIn rejects the listed one.
func sortedWithoutDuplicates(all []holding) []holding {
	order := func(a, b holding) int {
		return cmp.Or(cmp.Compare(a.Id, b.Id), cmp.Compare(a.Generation, b.Generation), cmp.Compare(a.Kind, b.Kind))
	}
	slices.SortFunc(all, order)
	return slices.CompactFunc(all, func(a, b holding) bool { return order(a, b) == 0 })
}

// findByName returns the volume of a row that the runtime doesn't list under the row's id, or nil. That is a folder, an
// external volume, or a former volume: a Docker volume from before the cluster that has a managed volume's data.
func findByName(
	ctx context.Context, s *store, r volumeorders.Rows, row *api.Volume, found []task.Volume,
) (*task.Volume, error) {
	if volumeorders.IsManaged(row) {
		if row.Former == "" && len(row.Formerly) == 0 {
			return nil, nil
		}
		v, _ := r.FormerIn(found, row.Id, row.Generation)
		return v, nil
	}
	if row.Kind == api.VolumeFolder {
		return folderOf(ctx, s, row)
	}
	return volumeorders.At(found, row.Name()), nil
}

// folderOf returns the folder of a row in the form of a volume. It may not exist.
func folderOf(ctx context.Context, s *store, row *api.Volume) (*task.Volume, error) {
	ctx, cancel := context.WithTimeout(ctx, scanTimeout)
	defer cancel()
	shares, err := s.SharesFiles(ctx)
	if !shares {
		return &task.Volume{Place: row.Name(), Opaque: "its runtime doesn't share this host's files"}, err
	}
	return &task.Volume{Place: row.Name(), Folder: row.Name()}, err
}

// examine returns what the node holds of a row, whose volume v may be nil. The result is zero if that is absent. It has
// no mark if the folder can't be read; unless only the permission is lacking, the error says why.
func (k *Keeper) examine(ctx context.Context, s *store, row *api.Volume, v *task.Volume) (holding, error) {
	ctx, cancel := context.WithTimeout(ctx, folderTimeout)
	defer cancel()
	return k.examineUntil(ctx, s, row, v)
}

// examineUntil is like examine, and waits for the folder until ctx ends.
func (k *Keeper) examineUntil(ctx context.Context, s *store, row *api.Volume, v *task.Volume) (holding, error) {
	if v == nil {
		return holding{}, nil
	}
	h := holding{folder: v.Folder, HostVolume: &api.HostVolume{
		Id: row.Id, Kind: row.Kind, Generation: row.Generation, Runtime: s.Name(), Place: v.Place,
	}}
	if volumeorders.IsManaged(row) {
		h.Unowned = v.Unowned
		h.OnRemove = v.OnRemove
		h.OptionsHash = v.OptionsHash
	}
	if v.Folder == "" {
		return h, nil
	}
	type marked struct {
		mark   string
		empty  bool
		isFile bool
		err    error
	}
	m, err := read(ctx, k, "folder "+v.Folder, func() (m marked) {
		m.mark, m.empty, m.err = Mark(v.Folder)
		if info, err := os.Stat(v.Folder); err == nil {
			m.isFile = !info.IsDir()
		}
		return m
	})
	if err == nil {
		err = m.err
	}
	switch {
	case isAbsent(err):
		return holding{}, nil
	case errors.Is(err, fs.ErrPermission):
		// An agent without root can't look into /var/lib/docker, but Docker can still mount the volume, so its tasks
		// must be admitted. A caller that needs the files recognizes this case by the missing mark.
		return h, nil
	case err != nil:
		return h, fmt.Errorf("cannot read %s: %w", v.Folder, err)
	}
	h.Mark, h.Empty = m.mark, m.empty
	h.isFile = m.isFile
	return h, nil
}
