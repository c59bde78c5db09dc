package volume

import (
	"context"
	"io/fs"
	"os"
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
	if err := checkLegacyRemoval(q, orders); err != nil {
		return nil, err
	}
	var all []holding
	for _, s := range k.stores {
		if k.cfg.Usable != nil && !k.cfg.Usable(s.Name()) {
			continue
		}
		if err := removeUnrecorded(ctx, s, q.GetRemove()); err != nil {
			return nil, err
		}
		held, err := k.holdings(ctx, s, k.rows(orders))
		if err != nil {
			return nil, err
		}
		all = append(all, held...)
		all = append(all, k.filled(ctx, s, q.GetCandidates())...)
	}
	if orders == nil {
		all = withoutUnowned(all)
	}
	if q.GetSizes() {
		k.measure(ctx, all)
	}
	for _, h := range all {
		answer.Volumes = append(answer.Volumes, h.HostVolume)
	}
	return answer, nil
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
		if h.Mark != "" { // Without a mark, its folder can't be read.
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
