package transfer

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"orch/agent/volume"
	"orch/agent/volume/copier"
	"orch/agent/volume/follow"
	"orch/engine/api"
	"orch/internal/atomicfile"
	"orch/internal/wake"
)

// maxParallel is how many rows of an operation are copied at a time. It bounds the number of processes.
const maxParallel = 4

// step is the work of a target in one step.
type step struct {
	name    string
	rows    []*api.Volume
	uploads chan *upload // takes the archive in the step receive
}

// row is the work for one row in one step. One goroutine at a time uses it.
type row struct {
	*api.Volume
	started time.Time    // of the latest attempt
	stats   copier.Stats // of the latest attempt, so far
}

// work returns the state of the work. err is why it has failed or, as progress, why it is being retried.
func (r *row) work(mark string, err error) *api.VolumeWork {
	s := r.stats
	w := &api.VolumeWork{
		Key: r.Key(), Operation: r.Operation.Id, Seq: r.Operation.Seq, Took: durationpb.New(time.Since(r.started)),
		Size: s.Size, Files: s.Files, Read: s.Read, Sent: s.Sent, Done: s.Done, Mark: mark,
	}
	if err != nil {
		w.Error = err.Error()
	}
	return w
}

// doStep does the work of a step for each of its rows.
func (n *Node) doStep(ctx context.Context, s *step) {
	if ctx.Err() != nil {
		return
	}
	// A folder inside another one is copied with it, so it is only checked, after the others are done.
	var outer, inner []*row
	for _, v := range s.rows {
		if n.reportIfDone(v) {
			continue
		}
		r := &row{Volume: v, started: time.Now()}
		if isNested(v, s.rows) {
			inner = append(inner, r)
		} else {
			outer = append(outer, r)
		}
	}
	n.each(ctx, outer, func(ctx context.Context, r *row) *api.VolumeWork {
		switch s.name {
		case api.VolumeCheck:
			return n.check(ctx, r)
		case api.VolumePrepare:
			return n.prepare(ctx, r)
		case api.VolumeReceive:
			return n.receive(ctx, r, s.uploads)
		default:
			return n.pass(ctx, r)
		}
	})
	if s.name != api.VolumePrepare { // That step has no results.
		n.each(ctx, inner, func(_ context.Context, r *row) *api.VolumeWork { return nested(r, s.rows) })
	}
}

// each does the work of rows, of several at a time, and reports the results that do returns.
func (n *Node) each(ctx context.Context, rows []*row, do func(context.Context, *row) *api.VolumeWork) {
	var work sync.WaitGroup
	turns := make(chan struct{}, maxParallel)
	for _, r := range rows {
		turns <- struct{}{}
		work.Go(func() {
			defer func() { <-turns }()
			r.started = time.Now()
			w := do(ctx, r)
			// The error of canceled work is no result: after a restart of the agent, that work has to start over.
			if w != nil && ctx.Err() == nil {
				n.saveAndReport(r, w)
			}
		})
	}
	work.Wait()
}

func (n *Node) saveAndReport(r *row, w *api.VolumeWork) {
	// The file only matters while the report is on its way into the cluster's log. That takes less time than a reboot,
	// so it isn't synced.
	if err := follow.Save(n.resultOf(r.Volume), w, atomicfile.WriteCache); err != nil {
		n.cfg.Logger.Warn("cannot save the result of a copy; a restart would repeat it", "volume", r.Id, "error", err)
	}
	n.cfg.Keeper.Ended(w)
}

// reportIfDone returns whether an earlier run of the agent has done a row's work. If so, it reports the result again.
func (n *Node) reportIfDone(v *api.Volume) bool {
	w := v.Operation.Work
	if w.GetSeq() != v.Operation.Seq { // The engine has no result for this step, but one may be saved here.
		w = &api.VolumeWork{}
		if !follow.Load(n.resultOf(v), w) || w.Seq != v.Operation.Seq {
			return false
		}
	}
	n.cfg.Keeper.Ended(w)
	return true
}

// advance reports the progress of a row.
func (n *Node) advance(r *row, s copier.Stats) {
	r.stats = s
	n.cfg.Keeper.Progress(r.work("", nil))
}

// check finds out whether a row can be copied here, how large it is, and how much room there is.
func (n *Node) check(ctx context.Context, r *row) *api.VolumeWork {
	err := n.retry(ctx, r, func(ctx context.Context, alive func()) error {
		conn, response, err := n.open(ctx, r, alive)
		if err == nil {
			r.stats = response.Stats
			conn.Close()
		}
		return err
	})
	if err != nil {
		return r.work("", err)
	}
	dir, mark, err := n.claim(ctx, r.Volume)
	if err != nil {
		return r.work("", err)
	}
	free, err := copier.Free(dir)
	w := r.work(mark, err)
	w.Free = free
	return w
}

// prepare holds the claim's lease while tasks are prepared, and has no result. Docker may fill an empty volume from the
// image meanwhile, and those files must be removed too if the move fails.
func (n *Node) prepare(ctx context.Context, r *row) *api.VolumeWork {
	defer n.holdLease(r.Volume)()
	wake.Sleep(ctx, time.Until(r.Operation.Deadline.AsTime()))
	return nil
}

// pass makes a row's new generation equal to the source.
func (n *Node) pass(ctx context.Context, r *row) *api.VolumeWork {
	var mark string
	err := n.retry(ctx, r, func(ctx context.Context, alive func()) (err error) {
		j := job{Kind: receive, Last: r.Operation.Step == api.VolumeLastPass, Memory: n.memoryOf(r.Volume)}
		if j.Dir, mark, err = n.claim(ctx, r.Volume); err != nil {
			return err
		}
		conn, response, err := n.open(ctx, r, alive)
		if err != nil {
			return err
		}
		defer conn.Close()
		if response.Absent {
			return nil
		}
		defer n.holdLease(r.Volume)()
		r.stats, err = n.run(ctx, j, watched{conn, alive}, func(s copier.Stats) {
			alive()
			n.advance(r, s)
		})
		return err
	})
	return r.work(mark, err)
}

// nested returns the result for a folder inside another one of its operation, which has brought it along.
func nested(r *row, all []*api.Volume) *api.VolumeWork {
	if err := checkInside(r.Volume, all); err != nil {
		return r.work("", err)
	}
	switch r.Operation.Step {
	case api.VolumeCheck:
		free, err := copier.Free(r.Name())
		w := r.work("", err)
		w.Free = free
		return w
	case api.VolumeLastPass:
		mark, _, err := volume.Mark(r.Name())
		if err != nil && r.Exists {
			return r.work("", fmt.Errorf("it has not come along with the folder around it: %w", err))
		}
		return r.work(mark, nil)
	default:
		return r.work("", nil)
	}
}

// checkInside returns an error if a link leads a nested folder out of all folders that are copied. Only the link has
// come along then, and what it points to on this node isn't the row's data.
func checkInside(v *api.Volume, all []*api.Volume) error {
	place, err := filepath.EvalSymlinks(v.Name())
	if err != nil {
		return nil // the last pass checks that it exists
	}
	for _, o := range all {
		if o.Kind == api.VolumeFolder && !isNested(o, all) {
			if outer, err := filepath.EvalSymlinks(o.Name()); err == nil && isInside(place+"/", outer) {
				return nil
			}
		}
	}
	return fmt.Errorf("%s is a symbolic link, or behind one, that leaves the folder around it: "+
		"bind the path that it points to instead", v.Name())
}
