package volume

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"orch/engine/api"
)

// Answer answers a query about the node's volumes.
func (k *Keeper) Answer(ctx context.Context, q *api.VolumeQuery) (*api.Answer, error) {
	k.mu.Lock()
	orders, answer := k.orders, &api.Answer{VolumeWork: sorted(k.progress)}
	k.mu.Unlock()
	if q.GetProgress() {
		return answer, nil
	}
	if q.GetRemove() != "" && orders != nil {
		return nil, errors.New("this cluster deletes volumes only from the trash")
	}
	var all []holding
	for _, s := range k.stores {
		if k.cfg.Usable != nil && !k.cfg.Usable(s.Name()) {
			continue
		}
		if err := remove(ctx, s, q.GetRemove()); err != nil {
			return nil, err
		}
		held, err := k.holdings(ctx, s, k.rows(orders))
		if err != nil {
			return nil, err
		}
		all = append(all, held...)
		all = append(all, k.filled(ctx, s, q.GetCandidates())...)
	}
	if orders == nil { // an older engine would take them for the cluster's
		all = slices.DeleteFunc(all, func(h holding) bool { return h.Unowned })
	}
	if q.GetSizes() {
		k.measure(ctx, all)
	}
	for _, h := range all {
		answer.Volumes = append(answer.Volumes, h.HostVolume)
	}
	return answer, nil
}

// remove deletes the volume with an id, if any, in a cluster that doesn't record volumes.
func remove(ctx context.Context, s *store, id string) error {
	if id == "" {
		return nil
	}
	found, err := list(ctx, s)
	for _, v := range found {
		if v.ID == id && !v.Unowned {
			err = errors.Join(err, s.RemoveVolume(ctx, v))
		}
	}
	return err
}

const (
	measureTimeout = 2 * time.Second // for all volumes of a query
	maxMeasured    = 8               // at a time, so that one large volume doesn't use up the time of all others
)

// measure sets the sizes of those volumes that can be read whole in time.
func (k *Keeper) measure(ctx context.Context, all []holding) {
	ctx, cancel := context.WithTimeout(ctx, measureTimeout)
	defer cancel()
	var work errgroup.Group
	work.SetLimit(maxMeasured)
	for _, h := range all {
		if h.Mark != "" {
			work.Go(func() error {
				h.Size, _ = read(ctx, k, "size "+h.folder, func() *uint64 { return size(ctx, h.folder) })
				return nil
			})
		}
	}
	_ = work.Wait()
}

// size returns the bytes that a folder or a file takes on the disk, as du does, or nil if it can't read all of it.
func size(ctx context.Context, path string) *uint64 {
	var sum uint64
	linked := map[[2]uint64]bool{}
	add := func(info fs.FileInfo) {
		st := info.Sys().(*syscall.Stat_t)
		inode := [2]uint64{uint64(st.Dev), st.Ino}
		if linked[inode] { // It was counted under another name.
			return
		}
		sum += uint64(st.Blocks) * 512
		if st.Nlink > 1 && !info.IsDir() {
			linked[inode] = true
		}
	}
	if info, err := os.Stat(path); err == nil && !info.IsDir() {
		add(info)
		return &sum
	}
	root, err := os.OpenRoot(path)
	if err != nil {
		return nil
	}
	defer root.Close()
	err = fs.WalkDir(root.FS(), ".", func(_ string, e fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = e.Info()
		}
		if err == nil {
			add(info)
		} else if !isAbsent(err) { // its task may be deleting files
			return err
		}
		return ctx.Err()
	})
	if err != nil {
		return nil
	}
	return &sum
}
