package worker

import (
	"context"
	"maps"
)

// Keep sets the stacks whose networks stay on this node without a task. Their tasks come and go, and creating a network
// would delay the request that wakes one. The caller must not change the map afterwards.
func (w *Worker) Keep(stacks map[string]bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before := w.keptStacks
	w.keptStacks = stacks
	for stack := range before {
		if !stacks[stack] && w.ctx != nil {
			w.prune(w.ctx)
			return
		}
	}
}

// prune makes the runtimes remove the networks and volumes of stacks that aren't kept, and that no task on this node
// uses; w.mu is held.
func (w *Worker) prune(ctx context.Context) {
	if w.isInner() {
		return // the stacks of sidecars are those of their tasks
	}
	keep := map[string]bool{}
	maps.Copy(keep, w.keptStacks)
	for _, a := range w.actors {
		if !a.forgotten && !a.hasEnded() {
			for _, stack := range a.t.Stacks() {
				keep[stack] = true
			}
		}
	}
	w.pruning++
	w.work.Go(func() {
		defer w.endPruning()
		for _, r := range w.Runtimes {
			deletesVolumes := w.Volumes != nil && w.Volumes.Unordered() // otherwise the engine orders their deletion
			if err := r.Prune(ctx, keep, deletesVolumes); err != nil && ctx.Err() == nil {
				w.Logger.Warn("cannot remove unused networks and volumes", "runtime", r.Name(), "error", err)
			}
		}
	})
}

func (w *Worker) endPruning() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pruning--
}
