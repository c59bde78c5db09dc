package worker

import (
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
// The methods with a context return false if it ended first. They start from the observed state, so they can be
// retried.
type sidecars struct {
	a       *actor
	inner   *Worker
	changed wake.Signal // the status of a sidecar may have changed

	mu  sync.Mutex // guards the fields of the sidecars; the slice never changes
	all []*sidecar // the one that holds the network is the first
}

// sidecar is the state of one sidecar across its runs.
type sidecar struct {
	*api.Sidecar
	run           uint32 // number of the newest run, from 1
	failures      int    // runs that ended in a row
	lastMessage   string // how the previous run ended
	hadImageCheck bool   // the previous run had a health check of its image
	// inherited is its status from before this agent started, or nil.
	inherited *api.SidecarStatus
}

// label returns a sidecar's name for messages.
func (s *sidecar) label() string {
	if isHolder(s) {
		return "the container that keeps its network"
	}
	return fmt.Sprintf("sidecar %q", s.Name)
}

// gatesReadiness reports whether the task is only ready while the sidecar is, because that has a health check. st is
// the status of its newest run.
func (s *sidecar) gatesReadiness(st *api.TaskStatus) bool {
	switch {
	case s.Task.Health != nil:
		return s.Task.Health.Type != api.HealthNone
	case st.GetStartedAt() != nil:
		return st.ImageHealth != nil
	}
	// What an image declares is only known once a run has started. The task waits for the first, in case it has a
	// check.
	isImageUnknown := s.run == 1 && s.Task.Runtime == api.RuntimeDocker
	return s.hadImageCheck || isImageUnknown
}

// newSidecars returns the sidecars of a's task, whose earlier runs are in known.
func (w *Worker) newSidecars(a *actor, known []*api.SidecarStatus) *sidecars {
	if w.isInner() || len(a.t.Spec.GetSidecars()) == 0 {
		return nil
	}
	c := &sidecars{a: a, inner: w.inner}
	if h := task.Holder(a.t.Spec); h != nil {
		c.all = append(c.all, &sidecar{Sidecar: h, run: 1})
	}
	for _, s := range a.t.Spec.Sidecars {
		next := &sidecar{Sidecar: s, run: 1}
		if i := slices.IndexFunc(known, func(k *api.SidecarStatus) bool { return k.Name == s.Name }); i >= 0 {
			next.inherited = known[i]
			next.run = max(1, known[i].Run)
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

// whyKilled returns the message of the first sidecar that had to be killed after its grace period, or "".
func (c *sidecars) whyKilled() string {
	if c == nil {
		return ""
	}
	for _, s := range c.all {
		if status := c.status(s); isDeclared(s) && status.GetIgnoredStopSignal() {
			return s.label() + ": " + status.Message
		}
	}
	return ""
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
	spec.Dns = t.Spec.Dns
	spec.DnsSearch = t.Spec.DnsSearch
	spec.DockerAliases = t.Spec.DockerAliases
	as := &api.Assignment{
		TaskId: c.id(s, run), Desired: api.TaskDesired_TASK_DESIRED_RUN, CreatedAt: timestamppb.New(c.a.created),
		Stack: t.Stack, Service: t.Service, Slot: t.Slot, Version: t.Version, Labels: t.Labels, Networks: t.Networks,
		Spec: spec, Generations: t.Generations, SecretEnv: secretEnv, SecretValues: t.Secrets,
		ImageRights:    t.ImageRights,
		StackCreatedAt: timestamppb.New(time.Unix(0, c.a.logged.StackCreated)), Run: c.a.logged.Run,
	}
	if isDeclared(s) {
		wanted, _ := c.a.revisions()
		spec.Mounts = t.Spec.Mounts
		as.Volumes = t.Volumes
		as.Revision = wanted.ID
		as.Files = wanted.Files
		spec.KeepImageVolumes = t.Spec.KeepImageVolumes
		as.InheritsFrom, as.InheritedFolders = t.InheritsFrom, t.InheritedFolders // it fills the volumes if it is first
		// A sidecar that keeps failing its declared check is restarted. The check of its image only affects readiness.
		if spec.GetHealth().GetType() != api.HealthNone {
			spec.Liveness = spec.Health
		}
	}
	// A run that was ready for the earlier agent stays so, or a restart of the agent would make its task unready.
	if b := s.inherited; b.GetRun() == run && b.Ready {
		as.Status = &api.TaskStatus{TaskId: as.TaskId, State: b.State, Ready: true, RuntimeId: b.RuntimeId}
	}
	change(as)
	c.inner.Assign(&api.Assignments{Tasks: []*api.Assignment{as}})
}

// drop removes a run that has ended. It assigns the run first, because a restarted agent has no actor for it yet.
func (c *sidecars) drop(s *sidecar, run uint32) {
	c.assign(s, run, stop)
	c.inner.Assign(&api.Assignments{Removed: []string{c.id(s, run)}})
}

// hold, start and stop are the changes for assign. An assignment starts its task unless it says otherwise.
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

// These select sidecars for assignAll. All but the holder of the network (see task.Holder) are declared by the user.
func every(*sidecar) bool         { return true }
func isHolder(s *sidecar) bool    { return task.IsHolderSidecar(s.Sidecar) }
func isDeclared(s *sidecar) bool  { return !isHolder(s) }
func startsEarly(s *sidecar) bool { return isDeclared(s) && s.Start != api.StartAfter }

// statuses returns the statuses of the declared sidecars, and why the task isn't ready because of them, or "".
// isFailing is set unless those that keep it from being ready are only slow.
func (c *sidecars) statuses() (all []*api.SidecarStatus, unready string, isFailing bool) {
	if c == nil {
		return nil, "", false
	}
	for _, s := range c.all {
		if isHolder(s) {
			continue
		}
		c.mu.Lock()
		snapshot := *s
		c.mu.Unlock()
		st, _ := c.inner.status(c.id(s, snapshot.run))
		report := snapshot.report(st)
		all = append(all, report)
		if !report.Ready && snapshot.gatesReadiness(st) {
			if unready == "" {
				unready = strings.TrimSuffix(s.label()+" isn't ready: "+report.Message, ": ")
			}
			isFailing = isFailing || !st.GetSlow()
		}
	}
	return all, unready, isFailing
}

// report returns the sidecar's entry in its task's status. st is the status of its newest run, or nil.
func (s *sidecar) report(st *api.TaskStatus) *api.SidecarStatus {
	report := &api.SidecarStatus{
		Name: s.Name, Run: s.run, State: st.GetState(), Ready: st.GetReady(), Message: st.GetMessage(),
		RuntimeId: st.GetRuntimeId(), StateSince: st.GetStateSince(),
	}
	if st == nil && s.inherited.GetRun() == s.run {
		report = proto.CloneOf(s.inherited) // this agent hasn't observed it yet
	}
	if !report.Ready && report.Message == "" {
		report.Message = s.lastMessage
	}
	return report
}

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

// notifyOfSidecars wakes the actors that have sidecars, after a status in the inner worker has changed.
func (w *Worker) notifyOfSidecars() {
	w.inner.Statuses() // clears its list of changes, which no session reads
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, a := range w.actors {
		if a.sidecars != nil {
			a.sidecars.changed.Set()
		}
	}
}
