package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"orch/agent/logs/logarchive"
	"orch/agent/logs/logfilter"
	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/wake"
)

// taskReader returns the reader of a task or a sidecar's run, given by id.
func taskReader(id string, read func(context.Context, *api.LogRequest, logfilter.Emit) error) reader {
	id = task.WithoutRun(id)
	return reader{"logs of task " + id, id, read}
}

// reader returns the reader of a log in the archive, or else in a runtime, which may be nil.
func (w *Worker) reader(r Runtime, k logarchive.Key) reader {
	return w.logReader(r, k, w.Archive.Log(k) != nil)
}

// logReader is reader for a caller who knows whether the archive had the log.
func (w *Worker) logReader(r Runtime, k logarchive.Key, wasArchived bool) reader {
	return taskReader(k.ID, func(ctx context.Context, ask *api.LogRequest, emit logfilter.Emit) error {
		return logfilter.Read(ask.Filter, logOptions(ask), func(opt task.LogOptions, emit logfilter.Emit) error {
			log := w.Archive.Log(k)
			if log == nil && r != nil {
				hasLines := false
				err := r.Logs(ctx, k.ID, opt, func(l task.Line) error { hasLines = true; return emit(l) })
				if log = w.Archive.Log(k); hasLines || log == nil { // otherwise, it was archived and removed just now
					return err
				}
			}
			if log == nil && wasArchived {
				return errors.New("the log has just been deleted from the archive")
			} else if log == nil {
				return nil
			}
			err := w.Archive.Read(ctx, log, opt, emit)
			if log.IsCut && (opt.Tail < 0 || opt.Tail > log.Lines) && opt.Since.Before(time.Unix(0, log.From)) {
				return cmp.Or(err, fmt.Errorf("only the last %d lines were archived", log.Lines))
			}
			return err
		}, emit)
	})
}

// nextRun is how often a follower looks whether a task or a sidecar has started.
const nextRun = 200 * time.Millisecond

// reader returns the reader of the task's own program or of a sidecar, which the runtime knows by id.
func (a *actor) reader(id string) reader {
	k := logarchive.Key{ID: id, Created: a.logged.Created}
	return taskReader(id, func(ctx context.Context, ask *api.LogRequest, emit logfilter.Emit) error {
		isTaken := func() bool { // the runtime holds another task's log under this id
			t, ok := a.w.Archive.Expected(id)
			return ok && t.Key != k
		}
		for ask.Follow && !a.over() && a.w.Archive.Log(k) == nil { // wait until it has started
			seen, err := a.runtime.Inspect(ctx, id)
			if err != nil || (seen.Phase == task.Running || seen.Phase == task.Exited) && !isTaken() {
				break
			}
			if !wake.Sleep(ctx, nextRun) {
				return ctx.Err()
			}
		}
		if isTaken() {
			return a.w.reader(nil, k).read(ctx, ask, emit)
		}
		return a.w.reader(a.runtime, k).read(ctx, ask, emit)
	})
}

// readers returns a chain of readers for each declared sidecar. Runtimes hold its last two runs. Earlier ones come from
// the archive, unless the request is only for the newest lines.
func (c *sidecars) readers(ask *api.LogRequest) (all [][]reader) {
	if c == nil {
		return nil
	}
	for _, s := range c.all {
		if holds(s) {
			continue
		}
		var chain []reader
		held := max(c.newest(s), 2) - 1
		for run := uint32(1); run < held && (ask.Tail < 0 || ask.Filter != nil || ask.Since != nil); run++ {
			chain = append(chain, c.a.w.reader(nil, logarchive.Key{ID: c.id(s, run), Created: c.a.logged.Created}))
		}
		read := func(ctx context.Context, ask *api.LogRequest, emit logfilter.Emit) error {
			return c.logs(ctx, s, held, ask, emit)
		}
		all = append(all, append(chain, taskReader(c.id(s, held), read)))
	}
	return all
}

// logs reads the logs of a sidecar from a run on, and follows the runs that come after.
func (c *sidecars) logs(ctx context.Context, s *sidecar, run uint32, ask *api.LogRequest, emit logfilter.Emit) error {
	for ; ; run++ {
		if err := c.a.reader(c.id(s, run)).read(ctx, ask, emit); err != nil {
			return err
		}
		for run >= c.newest(s) {
			if !ask.Follow || c.a.over() {
				return nil
			}
			if !wake.Sleep(ctx, nextRun) {
				return ctx.Err()
			}
		}
	}
}
