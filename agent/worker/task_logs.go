package worker

import (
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
	return taskReader(k.ID, func(ctx context.Context, req *api.LogRequest, emit logfilter.Emit) error {
		return logfilter.Read(req.Filter, logOptions(req), func(opt task.LogOptions, emit logfilter.Emit) error {
			log := w.Archive.Log(k)
			if log == nil && r != nil {
				hasLines := false
				err := r.Logs(ctx, k.ID, opt, func(l task.Line) error {
					hasLines = true
					return emit(l)
				})
				// If the runtime had no lines, the task may have been archived and removed since the first look.
				log = w.Archive.Log(k)
				if hasLines || log == nil {
					return err
				}
			}
			if log != nil {
				return w.readArchived(ctx, log, opt, emit)
			}
			if wasArchived {
				return errors.New("the log has just been deleted from the archive")
			}
			return nil
		}, emit)
	})
}

// readArchived reads a log from the archive. It ends with an error if lines were requested that weren't archived.
func (w *Worker) readArchived(
	ctx context.Context, log *logarchive.Log, opt task.LogOptions, emit logfilter.Emit,
) error {
	if err := w.Archive.Read(ctx, log, opt, emit); err != nil {
		return err
	}
	wantsMoreLines := opt.Tail < 0 || opt.Tail > log.Lines
	wantsOlderLines := opt.Since.Before(time.Unix(0, log.From))
	if log.IsCut && wantsMoreLines && wantsOlderLines {
		return fmt.Errorf("only the last %d lines were archived", log.Lines)
	}
	return nil
}

// startPollInterval is how often a follower looks whether a task or a sidecar has started.
const startPollInterval = 200 * time.Millisecond

// reader returns the reader of the task's own program or of a sidecar, which the runtime knows by id.
func (a *actor) reader(id string) reader {
	k := logarchive.Key{ID: id, Created: a.logged.Created}
	return taskReader(id, func(ctx context.Context, req *api.LogRequest, emit logfilter.Emit) error {
		isTaken := func() bool { // the runtime holds another task's log under this id
			t, ok := a.w.Archive.Expected(id)
			return ok && t.Key != k
		}
		for req.Follow && !a.isOver() && a.w.Archive.Log(k) == nil { // wait until it has started
			seen, err := a.runtime.Inspect(ctx, id)
			if err != nil {
				break
			}
			hasRun := seen.Phase == task.Running || seen.Phase == task.Exited
			if hasRun && !isTaken() {
				break
			}
			if !wake.Sleep(ctx, startPollInterval) {
				return ctx.Err()
			}
		}
		if isTaken() {
			return a.w.reader(nil, k).read(ctx, req, emit)
		}
		return a.w.reader(a.runtime, k).read(ctx, req, emit)
	})
}

// readers returns a chain of readers for each declared sidecar. Runtimes hold its last two runs. Earlier ones come from
// the archive, unless the request is only for the newest lines.
func (c *sidecars) readers(req *api.LogRequest) (all [][]reader) {
	if c == nil {
		return nil
	}
	for _, s := range c.all {
		if isHolder(s) {
			continue
		}
		var chain []reader
		held := oldestRunInRuntime(c.newest(s))
		wantsHistory := req.Tail < 0 || req.Filter != nil || req.Since != nil
		for run := uint32(1); wantsHistory && run < held; run++ {
			chain = append(chain, c.a.w.reader(nil, logarchive.Key{ID: c.id(s, run), Created: c.a.logged.Created}))
		}
		read := func(ctx context.Context, req *api.LogRequest, emit logfilter.Emit) error {
			return c.logs(ctx, s, held, req, emit)
		}
		all = append(all, append(chain, taskReader(c.id(s, held), read)))
	}
	return all
}

// logs reads the logs of a sidecar from a run on, and follows the runs that come after.
func (c *sidecars) logs(ctx context.Context, s *sidecar, run uint32, req *api.LogRequest, emit logfilter.Emit) error {
	for ; ; run++ {
		if err := c.a.reader(c.id(s, run)).read(ctx, req, emit); err != nil {
			return err
		}
		for run >= c.newest(s) {
			if !req.Follow || c.a.isOver() {
				return nil
			}
			if !wake.Sleep(ctx, startPollInterval) {
				return ctx.Err()
			}
		}
	}
}
