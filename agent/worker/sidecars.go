package worker

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/wake"
)

// sidecars runs the sidecars of one task. They are tasks of the worker's inner worker, which prepares, checks, stops
// and adopts them like any other; this decides when. Its methods are for the task's actor. A nil *sidecars has none,
// and its methods return at once.
//
// The methods with a context return false if it ended first. As they begin with what is, they may be called again.
type sidecars struct {
	a     *actor
	inner *Worker
	news  wake.Signal // the status of a sidecar may have changed

	mu  sync.Mutex
	all []*sidecar // the one that holds the network is the first
}

type sidecar struct {
	*api.Sidecar
	run      uint32 // number of the newest run, from 1
	failures int    // runs that ended in a row
	ended    string // how the run before ended
	checked  bool   // the run before had a health check of its image
	// before is its status from before this agent started, or nil.
	before *api.SidecarStatus
}

// what returns a sidecar's name for messages.
func (s *sidecar) what() string {
	if holds(s) {
		return "the container that keeps its network"
	}
	return fmt.Sprintf("sidecar %q", s.Name)
}

// gates reports whether the task isn't ready while the sidecar isn't, as that has a health check. st is the status of
// its newest run. Before the first run, nobody knows what its image declares: the task waits.
func (s *sidecar) gates(st *api.TaskStatus) bool {
	switch {
	case s.Task.Health != nil:
		return s.Task.Health.Type != api.HealthNone
	case st.GetStartedAt() != nil:
		return st.ImageHealth != nil
	}
	return s.checked || s.run == 1 && s.Task.Runtime == api.RuntimeDocker
}

// newSidecars returns the sidecars of a's task, whose earlier runs are in known.
func (w *Worker) newSidecars(a *actor, known []*api.SidecarStatus) *sidecars {
	if w.inner == nil || len(a.t.Spec.GetSidecars()) == 0 {
		return nil
	}
	c := &sidecars{a: a, inner: w.inner}
	if h := task.Holder(a.t.Spec); h != nil {
		c.all = append(c.all, &sidecar{Sidecar: h, run: 1})
	}
	for _, s := range a.t.Spec.Sidecars {
		next := &sidecar{Sidecar: s, run: 1}
		if i := slices.IndexFunc(known, func(k *api.SidecarStatus) bool { return k.Name == s.Name }); i >= 0 {
			next.before, next.run = known[i], max(1, known[i].Run)
		}
		c.all = append(c.all, next)
	}
	return c
}

// newest returns the number of a sidecar's newest run.
func (c *sidecars) newest(s *sidecar) uint32 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return s.run
}

func (c *sidecars) id(s *sidecar, run uint32) string { return task.SidecarID(c.a.t.ID, s.Name, run) }

// status returns what the inner worker has observed of a sidecar's newest run, or nil.
func (c *sidecars) status(s *sidecar) *api.TaskStatus {
	status, _ := c.inner.status(c.id(s, c.newest(s)))
	return status
}

// staleFiles returns the stale files that the sidecars have found.
func (c *sidecars) staleFiles() (all []*api.StaleFiles) {
	if c != nil {
		for _, s := range c.all {
			all = append(all, c.status(s).GetStaleFiles()...)
		}
	}
	return all
}

// assign gives a run of a sidecar to the inner worker, or changes what is desired of it.
func (c *sidecars) assign(s *sidecar, run uint32, change func(*api.Assignment)) {
	t := c.a.t
	spec, secretEnv := api.FillProgram(proto.CloneOf(s.Task), t.Secrets)
	spec.Dns, spec.DnsSearch, spec.DockerAliases = t.Spec.Dns, t.Spec.DnsSearch, t.Spec.DockerAliases
	as := &api.Assignment{
		TaskId: c.id(s, run), Desired: api.TaskDesired_TASK_DESIRED_RUN, CreatedAt: timestamppb.New(c.a.created),
		Stack: t.Stack, Service: t.Service, Slot: t.Slot, Version: t.Version, Labels: t.Labels, Networks: t.Networks,
		Spec: spec, Generations: t.Generations, SecretEnv: secretEnv, SecretValues: t.Secrets,
		ImageRights:    t.ImageRights,
		StackCreatedAt: timestamppb.New(time.Unix(0, c.a.logged.StackCreated)), Run: c.a.logged.Run,
	}
	if !task.Holds(s.Sidecar) {
		wanted, _ := c.a.revisions()
		spec.Mounts, as.Volumes, as.Revision, as.Files = t.Spec.Mounts, t.Volumes, wanted.ID, wanted.Files
		spec.KeepImageVolumes = t.Spec.KeepImageVolumes
		if spec.GetHealth().GetType() != api.HealthNone {
			spec.Liveness = spec.Health // it is restarted if it stays unhealthy; the check of an image doesn't do that
		}
	}
	if b := s.before; b.GetRun() == run && b.Ready {
		as.Status = &api.TaskStatus{TaskId: as.TaskId, State: b.State, Ready: true, RuntimeId: b.RuntimeId}
	}
	change(as)
	c.inner.Assign(&api.Assignments{Tasks: []*api.Assignment{as}})
}

// drop removes a run that has ended. It is assigned before, as an agent that was restarted doesn't know it.
func (c *sidecars) drop(s *sidecar, run uint32) {
	c.assign(s, run, stop)
	c.inner.Assign(&api.Assignments{Removed: []string{c.id(s, run)}})
}

func hold(as *api.Assignment) { as.Hold = true }
func start(*api.Assignment)   {}
func stop(as *api.Assignment) { as.Desired, as.Drained = api.TaskDesired_TASK_DESIRED_STOP, true }

// assignAll changes what is desired of the sidecars that which returns true for.
func (c *sidecars) assignAll(which func(*sidecar) bool, change func(*api.Assignment)) {
	for _, s := range c.all {
		if which(s) {
			c.assign(s, c.newest(s), change)
		}
	}
}

func every(*sidecar) bool         { return true }
func holds(s *sidecar) bool       { return task.Holds(s.Sidecar) }
func declared(s *sidecar) bool    { return !holds(s) }
func startsEarly(s *sidecar) bool { return declared(s) && s.Start != api.StartAfter }

// fetch begins to prepare the sidecars. Those that run only get the task's newest files.
func (c *sidecars) fetch() {
	if c != nil {
		c.assignAll(every, hold)
	}
}

// prepared waits until the sidecars are prepared.
func (c *sidecars) prepared(ctx context.Context) bool {
	return c == nil || c.reach(ctx, every, func(s *api.TaskStatus) bool {
		return s.GetPreparedAt() != nil || s.GetState() >= api.TaskState_TASK_STATE_STARTING
	})
}

// start starts the sidecars that the task's own program needs, and waits until they are ready.
func (c *sidecars) start(ctx context.Context) bool {
	if c == nil {
		return true
	}
	for _, which := range []func(*sidecar) bool{holds, startsEarly} {
		c.assignAll(which, start)
		if !c.reach(ctx, which, func(s *api.TaskStatus) bool { return s.GetReady() }) {
			return false
		}
	}
	return true
}

// reach waits until the sidecars that which returns true for are far enough. If one ends before that, the task fails,
// and reach returns false, too.
func (c *sidecars) reach(ctx context.Context, which func(*sidecar) bool, enough func(*api.TaskStatus) bool) bool {
	for {
		var late *sidecar
		var is *api.TaskStatus
		for _, s := range c.all {
			st := c.status(s)
			switch {
			case !which(s) || late != nil:
			case ended(st):
				c.a.giveUp(ctx, s.what()+": "+st.Message)
				return false
			case !enough(st):
				late, is = s, st
			}
		}
		if late == nil {
			return true
		}
		c.a.update(func(s *api.TaskStatus) {
			s.HostFaultSince, s.Message = is.GetHostFaultSince(), "waiting for "+late.what()
			if is.GetMessage() != "" {
				s.Message = late.what() + ": " + is.Message
			}
		})
		if !c.await(ctx) {
			return false
		}
	}
}

// tend starts the remaining sidecars of a running task, and restarts those that end. It returns why the task has to
// end, or "" once ctx ends.
func (c *sidecars) tend(ctx context.Context) string {
	c.assignAll(every, start)
	for {
		for _, s := range c.all {
			st := c.status(s)
			switch {
			case !ended(st):
			case s.Restart == api.RestartTask:
				return s.what() + ": " + st.Message
			default:
				c.restart(s, st)
			}
		}
		c.a.update(func(*api.TaskStatus) {}) // it has the statuses of its sidecars
		if !c.await(ctx) {
			return ""
		}
	}
}

// restart starts the next run of a sidecar whose last one has ended with status st. The output of that is kept, the one
// before is removed.
func (c *sidecars) restart(s *sidecar, st *api.TaskStatus) {
	if task.Steady(st) {
		s.failures = 0
	}
	s.failures++
	c.mu.Lock()
	s.run++
	s.ended, s.checked = st.Message, st.ImageHealth != nil
	c.mu.Unlock()
	if s.run > 2 {
		c.drop(s, s.run-2)
	}
	at := timestamppb.New(time.Now().Add(task.RestartDelay(s.failures)))
	c.assign(s, s.run, func(as *api.Assignment) { as.NotBefore = at })
}

// stop stops the sidecars, and last the network that they share.
func (c *sidecars) stop(ctx context.Context) bool {
	if c == nil {
		return true
	}
	for _, which := range []func(*sidecar) bool{declared, holds} {
		c.assignAll(which, stop)
		for slices.ContainsFunc(c.all, func(s *sidecar) bool { return which(s) && !ended(c.status(s)) }) {
			if !c.await(ctx) {
				return false
			}
		}
	}
	return true
}

// remove deletes what is left of the sidecars. No other method but those that read may follow.
func (c *sidecars) remove(ctx context.Context) bool {
	if !c.stop(ctx) {
		return false
	}
	if c == nil {
		return true
	}
	var ids []string
	for _, s := range c.all {
		for run := max(s.run, 2) - 1; run <= s.run; run++ {
			c.drop(s, run)
			ids = append(ids, c.id(s, run))
		}
	}
	defer context.AfterFunc(c.a.unhurried, func() { c.inner.hurry(c.a.t.ID) })()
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
	case <-c.news.C():
		return ctx.Err() == nil
	}
}

// statuses returns the statuses of the declared sidecars, and why the task isn't ready because of them, or "".
// isFailing is set unless those that keep it from being ready are only slow.
func (c *sidecars) statuses() (all []*api.SidecarStatus, unready string, isFailing bool) {
	if c == nil {
		return nil, "", false
	}
	for _, s := range c.all {
		if holds(s) {
			continue
		}
		c.mu.Lock()
		now := *s
		c.mu.Unlock()
		st, _ := c.inner.status(c.id(s, now.run))
		is := &api.SidecarStatus{
			Name: s.Name, Run: now.run, State: st.GetState(), Ready: st.GetReady(), Message: st.GetMessage(),
			RuntimeId: st.GetRuntimeId(), StateSince: st.GetStateSince(),
		}
		if st == nil && now.before.GetRun() == now.run {
			is = proto.CloneOf(now.before) // this agent hasn't observed it yet
		}
		if !is.Ready && is.Message == "" {
			is.Message = now.ended
		}
		all = append(all, is)
		if !is.Ready && now.gates(st) {
			unready = cmp.Or(unready, strings.TrimSuffix(s.what()+" isn't ready: "+is.Message, ": "))
			isFailing = isFailing || !st.GetSlow()
		}
	}
	return all, unready, isFailing
}

func ended(s *api.TaskStatus) bool { return s.GetState() >= api.TaskState_TASK_STATE_COMPLETE }

// status returns the status of a task as this worker has observed it, or nil. known is false if it has no such task.
func (w *Worker) status(id string) (s *api.TaskStatus, known bool) {
	w.mu.Lock()
	a := w.actors[id]
	known = a != nil && !a.forgotten
	w.mu.Unlock()
	if !known {
		return nil, false
	}
	return a.report(), true
}

// sidecarNews lets all tasks look at their sidecars.
func (w *Worker) sidecarNews() {
	w.inner.Statuses() // nobody else takes them
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, a := range w.actors {
		if a.sidecars != nil {
			a.sidecars.news.Set()
		}
	}
}
