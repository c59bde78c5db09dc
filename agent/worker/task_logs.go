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
	return storedLog{archive: w.Archive, runtime: r, key: k, wasArchived: w.Archive.Log(k) != nil}.reader()
}

// storedLog is a log that may move from its runtime to the archive, or expire there, while a request waits to read it.
type storedLog struct {
	archive     *logarchive.Archive
	runtime     Runtime // nil if only the archive may have it
	key         logarchive.Key
	wasArchived bool // the archive had it when the request arrived
}

func (s storedLog) reader() reader {
	return taskReader(s.key.ID, func(ctx context.Context, req *api.LogRequest, emit logfilter.Emit) error {
		unfiltered := func(opt task.LogOptions, emit logfilter.Emit) error { return s.read(ctx, opt, emit) }
		return logfilter.Read(req.Filter, logOptions(req), unfiltered, emit)
	})
}

func (s storedLog) read(ctx context.Context, opt task.LogOptions, emit logfilter.Emit) error {
	if log := s.archive.Log(s.key); log != nil {
		return s.readArchived(ctx, log, opt, emit)
	}
	if s.runtime == nil {
		if s.wasArchived {
			return errors.New("the log has just been deleted from the archive")
		}
		return nil
	}
	hasLines := false
	err := s.runtime.Logs(ctx, s.key.ID, opt, func(l task.Line) error {
		hasLines = true
		return emit(l)
	})
	// If the runtime had no lines, the task may have been archived and removed since the first look.
	if log := s.archive.Log(s.key); log != nil && !hasLines {
		return s.readArchived(ctx, log, opt, emit)
	}
	return err
}

// readArchived reads a log from the archive. It ends with an error if lines were requested that weren't archived.
func (s storedLog) readArchived(
	ctx context.Context, log *logarchive.Log, opt task.LogOptions, emit logfilter.Emit,
) error {
	if err := s.archive.Read(ctx, log, opt, emit); err != nil {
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
		if req.Follow {
			if err := a.awaitLog(ctx, k); err != nil {
				return err
			}
		}
		// The runtime has another task under this id, as after a slot was created again. So only the archive is read.
		if a.w.hasOtherLog(k) {
			return a.w.reader(nil, k).read(ctx, req, emit)
		}
		return a.w.reader(a.runtime, k).read(ctx, req, emit)
	})
}

// awaitLog waits until the task or a sidecar's run has a log, or will never get one. It only fails if ctx ends.
func (a *actor) awaitLog(ctx context.Context, k logarchive.Key) error {
	for !a.isOver() && a.w.Archive.Log(k) == nil {
		seen, err := a.runtime.Inspect(ctx, k.ID)
		if err != nil {
			return nil // reading the log will show what is wrong with the runtime
		}
		hasRun := seen.Phase == task.Running || seen.Phase == task.Exited
		if hasRun && !a.w.hasOtherLog(k) {
			return nil
		}
		if !wake.Sleep(ctx, startPollInterval) {
			return ctx.Err()
		}
	}
	return nil
}

// hasOtherLog reports whether the log that the runtime has under a task's id belongs to another task with that id.
func (w *Worker) hasOtherLog(k logarchive.Key) bool {
	t, isRecorded := w.Archive.Expected(k.ID)
	return isRecorded && t.Key != k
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
		firstInRuntime := oldestRunInRuntime(c.newest(s))
		wantsHistory := req.Tail < 0 || req.Filter != nil || req.Since != nil
		for run := uint32(1); wantsHistory && run < firstInRuntime; run++ {
			chain = append(chain, c.a.w.reader(nil, logarchive.Key{ID: c.id(s, run), Created: c.a.logged.Created}))
		}
		read := func(ctx context.Context, req *api.LogRequest, emit logfilter.Emit) error {
			return c.logs(ctx, s, firstInRuntime, req, emit)
		}
		all = append(all, append(chain, taskReader(c.id(s, firstInRuntime), read)))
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
