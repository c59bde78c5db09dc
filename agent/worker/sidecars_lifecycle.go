package worker

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/agent/task"
	"orch/engine/api"
)

// prepare begins to prepare the sidecars, without starting them. It also serves to pass new files to sidecars that
// already run, because actor.assign ignores Hold for a task that has been released from it.
func (c *sidecars) prepare() {
	if c != nil {
		c.assignAll(every, hold)
	}
}

// awaitPrepared waits until the sidecars are prepared.
func (c *sidecars) awaitPrepared(ctx context.Context) bool {
	return c == nil || c.awaitAll(ctx, every, func(s *api.TaskStatus) bool {
		return s.GetPreparedAt() != nil || s.GetState() >= api.TaskState_TASK_STATE_STARTING
	})
}

// start starts the sidecars that the task's own program needs, and waits until they are ready.
func (c *sidecars) start(ctx context.Context) bool {
	if c == nil {
		return true
	}
	// The holder of the network comes first, because the others join its namespace.
	for _, which := range []func(*sidecar) bool{isHolder, startsEarly} {
		c.assignAll(which, start)
		if !c.awaitAll(ctx, which, func(s *api.TaskStatus) bool { return s.GetReady() }) {
			return false
		}
	}
	return true
}

// awaitAll waits until each sidecar that which returns true for has a status that isDone accepts. If one ends before
// that, the task fails, and awaitAll returns false, too.
func (c *sidecars) awaitAll(ctx context.Context, which func(*sidecar) bool, isDone func(*api.TaskStatus) bool) bool {
	for {
		pending, status := c.firstPending(which, isDone)
		if pending == nil {
			return true
		}
		if hasEnded(status) {
			c.a.giveUp(ctx, pending.label()+": "+status.Message)
			return false
		}
		c.a.update(func(s *api.TaskStatus) {
			s.HostFaultSince = status.GetHostFaultSince()
			s.Message = "waiting for " + pending.label()
			if status.GetMessage() != "" {
				s.Message = pending.label() + ": " + status.Message
			}
		})
		if !c.await(ctx) {
			return false
		}
	}
}

// firstPending returns the first of the selected sidecars that has ended, or else the first that isn't done, with its
// status. It returns nil if all are done. An ended one comes first, because the others may be waiting for it.
func (c *sidecars) firstPending(
	which func(*sidecar) bool, isDone func(*api.TaskStatus) bool,
) (pending *sidecar, pendingStatus *api.TaskStatus) {
	for _, s := range c.all {
		if !which(s) {
			continue
		}
		status := c.status(s)
		if hasEnded(status) {
			return s, status
		}
		if pending == nil && !isDone(status) {
			pending, pendingStatus = s, status
		}
	}
	return pending, pendingStatus
}

// supervise starts the remaining sidecars of a running task, and restarts those that end. It returns why the task has
// to end, or "" once ctx ends.
func (c *sidecars) supervise(ctx context.Context) string {
	c.assignAll(every, start)
	for {
		for _, s := range c.all {
			st := c.status(s)
			if !hasEnded(st) {
				continue
			}
			if s.Restart == api.RestartTask {
				return s.label() + ": " + st.Message
			}
			c.restart(s, st)
		}
		c.a.update(func(*api.TaskStatus) {}) // each update copies the sidecars' statuses into the task's
		if !c.await(ctx) {
			return ""
		}
	}
}

// runsInRuntime is how many runs of a sidecar its runtime keeps: the newest, and the previous one for its output.
const runsInRuntime = 2

// oldestRunInRuntime returns the number of the first run that hasn't been removed.
func oldestRunInRuntime(newest uint32) uint32 {
	if newest <= runsInRuntime {
		return 1
	}
	return newest - runsInRuntime + 1
}

// restart starts the next run of a sidecar whose last one has ended with status st.
func (c *sidecars) restart(s *sidecar, st *api.TaskStatus) {
	c.mu.Lock()
	if task.WasStable(st) {
		s.failures = 0
	}
	s.failures++
	s.run++
	s.lastMessage = st.Message
	s.hadImageCheck = st.ImageHealth != nil
	c.mu.Unlock()
	if s.run > runsInRuntime {
		c.drop(s, s.run-runsInRuntime)
	}
	at := timestamppb.New(time.Now().Add(task.RestartDelay(s.failures)))
	c.assign(s, s.run, func(as *api.Assignment) { as.NotBefore = at })
}

// stop stops the sidecars, and last the network that they share.
func (c *sidecars) stop(ctx context.Context) bool {
	if c == nil {
		return true
	}
	for _, which := range []func(*sidecar) bool{isDeclared, isHolder} {
		c.assignAll(which, stop)
		for slices.ContainsFunc(c.all, func(s *sidecar) bool { return which(s) && !hasEnded(c.status(s)) }) {
			if !c.await(ctx) {
				return false
			}
		}
	}
	return true
}

// remove deletes what is left of the sidecars. Afterwards, only their statuses and logs may be read: any method that
// assigns a run would create its actor again.
func (c *sidecars) remove(ctx context.Context) bool {
	if c == nil {
		return true
	}
	if !c.stop(ctx) {
		return false
	}
	var ids []string
	for _, s := range c.all {
		for run := oldestRunInRuntime(s.run); run <= s.run; run++ {
			c.drop(s, run)
			ids = append(ids, c.id(s, run))
		}
	}
	// A later task that waits for the task's id also waits while the sidecars' logs are archived.
	stopForwarding := context.AfterFunc(c.a.unhurried, func() { c.inner.hurry(c.a.t.ID) })
	defer stopForwarding()
	known := func(id string) bool {
		_, known := c.inner.status(id)
		return known
	}
	for slices.ContainsFunc(ids, known) {
		if !c.await(ctx) {
			return false
		}
	}
	return true
}

// await waits until the status of a sidecar may have changed.
func (c *sidecars) await(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-c.changed.C():
		return ctx.Err() == nil
	}
}
