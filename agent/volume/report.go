package volume

import (
	"maps"
	"slices"

	"orch/engine/api"
)

// Changed returns a channel that receives a value when Report may have changed.
func (k *Keeper) Changed() <-chan struct{} { return k.changed.C() }

// Report returns what the node holds, or nil before the first orders. It has the runtimes that were scanned since the
// newest orders came. It doesn't block.
func (k *Keeper) Report() *api.VolumeReport {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.orders == nil {
		return nil
	}
	report := &api.VolumeReport{Index: k.orders.Index, Work: sorted(k.ended)}
	for _, s := range k.stores {
		if s.scanned == k.orders {
			report.Runtimes = append(report.Runtimes, s.Name())
			report.Held = append(report.Held, s.held...)
		}
	}
	return report
}

// Ended puts the result of work into the reports, for as long as the orders ask for that work. The caller must not
// modify w afterwards.
func (k *Keeper) Ended(w *api.VolumeWork) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.isOrdered(w) {
		k.ended[w.Key] = w
		delete(k.progress, w.Key)
		k.changed.Set()
	}
}

// Progress stores how far work has got, for answers to queries. The caller must not modify w afterwards.
func (k *Keeper) Progress(w *api.VolumeWork) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.isOrdered(w) {
		k.progress[w.Key] = w
	}
}

// isOrdered reports whether the orders ask for work; k.mu is held.
func (k *Keeper) isOrdered(w *api.VolumeWork) bool {
	return slices.ContainsFunc(k.orders.GetVolumes(), func(row *api.Volume) bool {
		return row.Busy() && row.Operation.Id == w.Operation && row.Operation.Seq == w.Seq && row.Key() == w.Key
	})
}

// dropWork forgets the work that the orders no longer ask for; k.mu is held.
func (k *Keeper) dropWork() {
	over := func(_ string, w *api.VolumeWork) bool { return !k.isOrdered(w) }
	maps.DeleteFunc(k.ended, over)
	maps.DeleteFunc(k.progress, over)
}

func sorted(work map[string]*api.VolumeWork) (all []*api.VolumeWork) {
	for _, key := range slices.Sorted(maps.Keys(work)) {
		all = append(all, work[key])
	}
	return all
}
