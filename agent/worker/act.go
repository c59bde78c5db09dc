package worker

import (
	"context"
	"net"
	"strings"
	"sync"
	"syscall"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/wake"
)

// progressEvery is the minimum time between two progress reports of a task's
// preparation, as each one is an entry of the replicated log.
const progressEvery = 2 * time.Second

func (a *actor) prepare(ctx context.Context) {
	if wait := time.Until(a.notBefore); wait > 0 {
		a.rest(ctx, wait)
		return // so that Next is asked again: the task may have to stop
	}
	t := *a.t
	if err := t.CheckSecrets(); err != nil {
		a.giveUp(ctx, err.Error())
		return
	}
	if !a.admit(ctx, &t, false) {
		return
	}
	again := false // a retry: the fault stays the task's message until it starts
	a.update(func(s *api.TaskStatus) {
		if s.State = api.TaskState_TASK_STATE_PREPARING; s.HostFaultSince == nil && !a.blocked {
			s.Message = ""
		} else {
			again = true
		}
	})
	a.sidecars.fetch()
	var last time.Time
	err := a.runtime.Prepare(ctx, &t, func(text string) {
		if now := time.Now(); !again && now.Sub(last) >= progressEvery {
			last = now
			a.note(text)
		}
	})
	if err == nil {
		a.rescan()
	}
	switch {
	case ctx.Err() != nil:
	case task.AsBlocked(err) != "":
		a.block(ctx, err, false)
	case a.isHostFault(ctx, err):
		a.hostFault(ctx, err)
	case err != nil:
		a.giveUp(ctx, err.Error())
	case a.sidecars.prepared(ctx):
		a.mu.Lock()
		a.k.Prepared = true
		a.mu.Unlock()
		if a.blocked = a.blockedAtStart; a.blocked {
			return
		}
		a.update(func(s *api.TaskStatus) { s.PreparedAt, s.Message, s.HostFaultSince = timestamppb.Now(), "", nil })
	}
}

// isHostFault is like task.HostFault. It asks the runtime about a read-only file system, which may be the task's own.
func (a *actor) isHostFault(ctx context.Context, err error) bool {
	if err == nil || !strings.Contains(err.Error(), syscall.EROFS.Error()) {
		return task.HostFault(err)
	}
	ctx, cancel := context.WithTimeout(ctx, factsTimeout)
	defer cancel()
	a.w.doubts.Set()
	return task.HostFault(err) || a.runtime.Facts(ctx).Unwritable
}

// hostFault reports the fault of this host that prevents a task from starting, once,
// and waits before the next attempt. Attempts continue as long as the engine assigns
// the task to this node.
func (a *actor) hostFault(ctx context.Context, err error) {
	a.update(func(s *api.TaskStatus) {
		if s.HostFaultSince == nil {
			s.HostFaultSince, s.Message = timestamppb.Now(), err.Error()
		}
	})
	a.rest(ctx, retry)
}

// startWithin is how long a runtime may still take to start a task that should stop already.
const startWithin = 30 * time.Second

// start starts the task. When ctx ends, as something else is desired, the runtime may complete
// the start: a call that is canceled at once could start the task after it was reported as
// stopped. running ends with the agent.
func (a *actor) start(running, ctx context.Context) {
	wanted, has := a.revisions()
	t := *a.t
	if t.Files = wanted.Files; wanted.ID != has { // it may have changed since the task was prepared
		if err := a.load(ctx, wanted, nil); err != nil {
			a.hostFault(ctx, err)
			return
		}
	}
	if a.w.FreePorts != nil {
		a.w.FreePorts(ctx, t.Spec.GetHostPorts())
	}
	if err := a.checkOnlyWriter(ctx); err != nil { // its sidecars may write, too
		if ctx.Err() == nil {
			a.block(ctx, err, true)
		}
		return
	}
	if !a.sidecars.start(ctx) {
		return
	}
	endTurn, err := a.awaitTurn(ctx)
	if err != nil {
		return
	}
	defer endTurn()
	if !a.admit(ctx, &t, true) {
		return
	}
	leave, err := a.w.gate.enter(ctx, a.t, false)
	if err != nil {
		return
	}
	running, cancel := context.WithCancel(running)
	defer cancel()
	defer context.AfterFunc(ctx, func() { wake.Sleep(running, startWithin); cancel() })()
	seen, err := a.launch(running, ctx, &t)
	leave()
	endTurn()
	switch {
	case err == nil:
		a.running(seen, false)
		a.observed = &seen
		a.rescan()
	case ctx.Err() != nil:
	case task.AsBlocked(err) != "":
		a.block(ctx, err, true)
	case a.isHostFault(ctx, err):
		// A container that failed to start would count as ended.
		if err := a.runtime.Remove(ctx, a.t.ID); err != nil {
			a.w.Logger.Warn("cannot remove a task that did not start", "task", a.t.ID, "error", err)
		}
		a.hostFault(ctx, err)
	default:
		a.giveUp(ctx, err.Error())
	}
}

// launch delivers a task's files and starts it, once it has its turn and no pause holds it back.
func (a *actor) launch(running, ctx context.Context, t *task.Task) (task.Observed, error) {
	// Those waits can take minutes, in which the engine may have given up another task with the same data.
	if err := a.checkOnlyWriter(ctx); err != nil {
		return task.Observed{}, err
	}
	if err := a.syncFiles(ctx, t, true); err != nil {
		return task.Observed{}, err
	}
	return a.runtime.Start(running, t)
}

// running reports that the task has started and, if it still runs and has no readiness check, that it is ready.
func (a *actor) running(seen task.Observed, adopted bool) {
	a.mu.Lock()
	a.namespace, a.processes, a.attached = seen.Namespace, seen.Processes, true
	a.outage = task.Outage{}
	a.mu.Unlock()
	a.update(func(s *api.TaskStatus) {
		s.RuntimeId, s.ImageId, s.Address, s.Adopted = seen.RuntimeID, seen.ImageID, seen.Address, adopted
		s.StartedAt, s.HostFaultSince, s.ImageContent = timestamppb.New(seen.StartedAt), nil, seen.ImageContent
		check, tried := a.t.Readiness(seen), s.ImageHealth != nil
		if s.ImageVolumes, s.ImageHealth = seen.Unmounted, nil; check != a.t.Spec.Health {
			s.ImageHealth = check
			if adopted && s.Ready && !tried {
				a.unproven, s.ImageHealth = check, nil // the next agent has to know, too
			}
		}
		if seen.Phase != task.Running {
			s.State, s.Message = api.TaskState_TASK_STATE_STARTING, "it exited right after it started"
		} else if check == nil {
			s.State, s.Ready, s.Message = api.TaskState_TASK_STATE_RUNNING, true, ""
		} else if s.State < api.TaskState_TASK_STATE_STARTING {
			s.State, s.Message = api.TaskState_TASK_STATE_STARTING, "waiting for its first good health check"
			if s.ImageHealth != nil {
				s.Message += ", which its image declares: " + api.CheckCommand(check)
			}
		}
	})
}

// watch runs the health checks of a running task until the task ends or ctx does.
func (a *actor) watch(ctx context.Context, seen task.Observed) {
	a.mu.Lock()
	known := a.status.State >= api.TaskState_TASK_STATE_STARTING && a.status.RuntimeId == seen.RuntimeID && a.attached
	a.mu.Unlock()
	if !known {
		a.running(seen, true)
		a.resync.Set()
	}
	during, cancel := context.WithCancel(ctx)
	defer cancel()
	var checks sync.WaitGroup
	exec := a.checkCommand(during)
	failed := make(chan string, 3) // why the task has to end
	liveness := func(h Health) {
		a.warn(1, h)
		if h.GivenUp && during.Err() == nil {
			failed <- "failed its liveness check: " + h.Reason
			cancel()
		}
	}
	check := func(h *api.HealthCheck, report func(Health)) {
		checks.Go(func() { a.check(during, sinceStart(h, seen.StartedAt), seen.Address, exec, report) })
	}
	ready, live := a.t.Readiness(seen), a.t.Spec.Liveness
	a.mu.Lock()
	wasReady := a.status.Ready
	a.mu.Unlock()
	if ready != nil && proto.Equal(ready, live) { // one check does for both
		check(afterPass(ready, wasReady), func(h Health) { a.readiness(h); liveness(h) })
	} else {
		if ready != nil {
			check(afterPass(ready, wasReady), a.readiness)
		}
		if live != nil {
			check(live, liveness)
		}
	}
	if wanted, _ := a.revisions(); wanted.ID != "" {
		checks.Go(func() { a.reloads(during) })
	}
	supervise := func(until func(context.Context) string) {
		checks.Go(func() {
			if why := until(during); why != "" {
				failed <- why
				cancel()
			}
		})
	}
	if a.syncer() != nil && a.w.inner != nil {
		supervise(a.keepFiles)
	}
	if a.sidecars != nil {
		supervise(a.sidecars.tend)
	}
	ended, err := a.runtime.Wait(during, a.t.ID)
	given := during.Err() != nil
	cancel()
	checks.Wait() // no health report may follow what is reported below
	switch {
	case ctx.Err() != nil:
	case given:
		a.end(ctx, <-failed)
	case err != nil:
		a.runtimeFailed(ctx, err)
	default:
		a.observed = &ended
	}
}

// sinceStart returns a check with what is left of its start period for a task that has started at a time.
func sinceStart(h *api.HealthCheck, started time.Time) *api.HealthCheck {
	h = proto.CloneOf(h)
	if left := time.Until(started.Add(h.StartPeriod.AsDuration())); left > 0 {
		h.StartPeriod = durationpb.New(left)
	} else {
		h.StartPeriod = nil
	}
	return h
}

// afterPass returns a check without its start period if it has passed before, as for an earlier run of the agent.
func afterPass(h *api.HealthCheck, hasPassed bool) *api.HealthCheck {
	if hasPassed {
		h = proto.CloneOf(h)
		h.StartPeriod = nil
	}
	return h
}

// readiness applies the result of the readiness check. A task that was ready when this agent started stays so until the
// check has failed as often as it allows, as with an agent that has seen its successes.
func (a *actor) readiness(h Health) {
	a.warn(0, h)
	if h.GivenUp {
		defer a.wakeSharers()
	}
	a.update(func(s *api.TaskStatus) {
		if s.State > api.TaskState_TASK_STATE_RUNNING || h == (Health{}) { // no probe could run yet
			return
		}
		if h.Healthy && a.unproven != nil {
			s.ImageHealth, a.unproven = a.unproven, nil
		}
		s.Ready, s.Slow = h.Healthy || s.Ready && (!h.GivenUp || a.unproven != nil), h.Slow
		s.Message = "health check failed: " + h.Reason
		if s.ImageHealth != nil {
			s.Message = "its image's health check failed: " + h.Reason
		}
		if h.Healthy {
			s.State, s.Message = api.TaskState_TASK_STATE_RUNNING, ""
		}
	})
}

// end stops a running task that failed its liveness check, or lost a sidecar. Its state becomes
// FAILED, so that the restart policy applies.
func (a *actor) end(ctx context.Context, reason string) {
	a.w.Logger.Info("stopping a task that can't continue", "task", a.t.ID, "reason", a.conceal(reason))
	switch err := a.thawAndStop(ctx); {
	case ctx.Err() != nil:
	case err != nil:
		a.note("cannot stop it: " + err.Error())
		a.rest(ctx, retry)
	default:
		a.giveUp(ctx, reason)
	}
}

// result returns the final state of an ended task, and its message. A server exits with code 0 when Docker or the host
// shuts down, too. That has to count as a failure, or restart("on-failure") would never bring it back.
func (a *actor) result(ctx context.Context, k task.Knowledge, seen task.Observed) (api.TaskState, string, error) {
	state, text := task.End(k, seen)
	if state != api.TaskState_TASK_STATE_COMPLETE || a.t.Job {
		return state, text, nil
	}
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	started, err := a.runtime.Started(ctx)
	if seen.EndedAt.Before(started) {
		return api.TaskState_TASK_STATE_FAILED, text + " when its host or runtime shut down", err
	}
	return state, text, err
}

func (a *actor) stop(ctx context.Context) {
	a.update(func(s *api.TaskStatus) { s.State, s.Ready, s.Message = api.TaskState_TASK_STATE_STOPPING, false, "" })
	if err := a.thawAndStop(ctx); err != nil && ctx.Err() == nil {
		a.note("cannot stop it: " + err.Error())
		a.rest(ctx, retry)
	}
}

// urls returns what the url placeholders of a task stand for. Containers reach services by name, those of other
// stacks by NAME.STACK; processes reach them, on whatever node and runtime, by a port of their own node.
func (w *Worker) urls(t *task.Task) func(api.Url) string {
	return func(u api.Url) string {
		host, port, id := u.Service, itoa(u.Port), t.Stack+"/"+u.Service
		if stack, name, other := strings.Cut(u.Service, "/"); other {
			host, id = name+"."+stack, u.Service
		}
		if t.Spec.Runtime == api.RuntimeProcess {
			host = "127.0.0.1"
			if address, ok := w.ServiceAddress(id, uint32(u.Port)); ok {
				host, port, _ = net.SplitHostPort(address)
			}
		}
		if u.Scheme == "host" {
			return host
		}
		return u.Scheme + "://" + net.JoinHostPort(host, port)
	}
}

// resolve replaces the url placeholders of a task.
func (w *Worker) resolve(t *task.Task) {
	url := w.urls(t)
	for k, v := range t.Spec.Env {
		t.Spec.Env[k] = api.ResolveUrls(v, url)
	}
	for i, v := range t.Spec.Command {
		t.Spec.Command[i] = api.ResolveUrls(v, url)
	}
	for i, v := range t.Spec.Entrypoint {
		t.Spec.Entrypoint[i] = api.ResolveUrls(v, url)
	}
	t.Files = resolveFiles(t.Files, url)
}

// resolveFiles returns files without url placeholders.
func resolveFiles(all []*api.TaskFile, url func(api.Url) string) []*api.TaskFile {
	files := make([]*api.TaskFile, len(all))
	for i, f := range all {
		if files[i] = f; !f.Secret {
			files[i] = proto.CloneOf(f)
			files[i].Content = []byte(api.ResolveUrls(string(f.Content), url))
		}
	}
	return files
}
