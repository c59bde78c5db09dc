package worker

import (
	"context"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/agent/health"
	"orch/agent/logs/logarchive"
	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/wake"
)

// actor drives one task: it repeatedly observes the task and carries out the action
// that task.Next returns.
type actor struct {
	w         *Worker
	t         *task.Task
	runtime   Runtime         // nil if this node lacks the task's runtime
	created   time.Time       // identifies the task together with its id
	notBefore time.Time       // the end of its restart delay
	logged    logarchive.Task // identifies the task in the log archive
	sidecars  *sidecars       // nil if it has none
	deadline  *deadline       // nil if it has none
	ports     taskPorts
	// operator passes the one command of a console to run's goroutine; nil for other tasks.
	operator chan *consoleRequest
	// hurry cancels unhurried once a later task waits for this one's id. Only the end of its log is archived then.
	unhurried context.Context
	hurry     context.CancelFunc

	// Each signal wakes one of the actor's goroutines.
	changes       wake.Signal // run: knowledge has changed
	revised       wake.Signal // keepReloading: revision has changed
	filesOutdated wake.Signal // keepFiles: the volumes may have the files of a task that has ended
	outageChanged wake.Signal // watchOutages: an outage may have begun or ended, or needs a new report
	announced     wake.Signal // checkRoles: status has changed

	launched  bool   // its goroutine is running; guarded by w.mu
	forgotten bool   // nothing is left of the task, and the actor is about to be deleted; guarded by w.mu
	pauses    uint64 // how often the task was frozen; guarded by w.gate.mu
	// filesSince is when the task has started, for syncFiles; guarded by w.syncing.
	filesSince time.Time

	// Only run's goroutine uses these.
	savedMessage *string        // the message that an error of the runtime has replaced, or nil
	observed     *task.Observed // the task's state as the last action has just returned it, or nil
	blockage     blockage

	mu sync.Mutex // guards all of the following

	// These say what the engine wants, and how far the actor has got.
	knowledge      task.Knowledge
	revision       task.Revision // that the task should have; t.Files are those of its first assignment
	secrets        task.Concealer
	stopReason     string             // of a console
	cancelAction   context.CancelFunc // interrupts the action in progress
	givenUp        bool               // the engine counts the task as ended, although its runtime hasn't confirmed that
	mayHaveStarted bool               // this agent or an earlier one may have asked the runtime to start it
	hasSeenRunning bool               // this agent has started or adopted it
	isKnownStopped bool               // the task was seen not to run, and isn't being started

	// These describe the task as it was last observed.
	status       *api.TaskStatus   // is replaced, and never modified
	isOwnStatus  bool              // status is from this agent's own observation, and not from the assignment
	stale        []*api.StaleFiles // without those of its sidecars
	hidden       []*api.StaleFiles // from reportHiddenFiles
	namespace    string
	processes    task.Processes
	outage       task.Outage // changes what is reported of status while the runtime doesn't respond
	inspectError string      // of the latest attempt to observe the task

	// These are the results of its checks.
	healthy  bool      // the task is ready, apart from its sidecars
	slow     bool      // its own check has passed before, and only times out now
	failedAt time.Time // when it last stopped being healthy
	warnings [checkKinds]health.Warning
	// unprovenCheck is the check of an adopted task's image, if nothing shows that it has ever passed. Its failures
	// don't count until it has; see recordImageCheck.
	unprovenCheck *api.HealthCheck
	// endRoleChecks makes checkRoles start over. It is nil until that has begun.
	endRoleChecks context.CancelFunc
}

func (w *Worker) newActor(as *api.Assignment) *actor {
	t := &task.Task{
		ID: as.TaskId, Cluster: w.Cluster, Stack: as.Stack, Service: as.Service, Slot: as.Slot, Version: as.Version,
		Spec: proto.CloneOf(as.Spec), Files: as.Files, Networks: as.Networks, Volumes: as.Volumes, Labels: as.Labels,
		SecretEnv: as.SecretEnv, Job: as.Mode == api.ModeJob, Aliases: as.Aliases, Generations: as.Generations,
		Secrets: as.SecretValues, Console: as.Console, ImageRights: as.ImageRights, FilledFolders: as.FilledFolders,
		InheritsFrom: as.InheritsFrom, InheritedFolders: as.InheritedFolders,
	}
	w.resolve(t)
	a := &actor{
		w: w, t: t, runtime: w.runtimes[t.Spec.Runtime], created: as.CreatedAt.AsTime(), deadline: deadlineOf(as),
		secrets: task.NewConcealer(as), ports: portsOf(as),
	}
	a.logged = logarchive.Task{
		Key: logarchive.Key{ID: t.ID, Created: a.created.UnixNano()}, Runtime: t.Spec.Runtime,
		StackCreated: as.StackCreatedAt.AsTime().UnixNano(), Run: as.Run,
	}
	a.unhurried, a.hurry = context.WithCancel(context.Background())
	a.revision = task.Revision{ID: as.Revision, Files: t.Files}
	a.givenUp = hasEnded(as.Status)
	a.knowledge = task.Knowledge{Desired: as.Desired, State: as.Status.GetState(), Hold: as.Hold, Drained: as.Drained}
	a.restoreStatus(as)
	t.Network = task.NetworkOf(t.ID, t.Spec)
	a.sidecars = w.newSidecars(a, as.Status.GetSidecars())
	if as.Console {
		a.operator = make(chan *consoleRequest)
		a.stopReason = as.StopReason
	}
	if as.NotBefore != nil {
		a.notBefore = as.NotBefore.AsTime()
	}
	return a
}

// restoreStatus starts from the status that the engine knows. That holds until this agent has observed the task, so
// that an adopted task stays in rotation.
func (a *actor) restoreStatus(as *api.Assignment) {
	if as.Status == nil {
		a.status = &api.TaskStatus{TaskId: as.TaskId}
		return
	}
	a.status = proto.CloneOf(as.Status)
	a.healthy = as.Status.Ready
	a.slow = as.Status.Slow
	a.restoreStaleFiles(as.Status.StaleFiles)
	a.filesSince = as.Status.StartedAt.AsTime()
	// The earlier agent ended during an outage of the runtime. This one finds out for itself whether that continues.
	if a.status.UnobservedSince != nil {
		a.status.UnobservedSince = nil
		a.status.HostFaultSince = nil
		a.status.Message = ""
	}
	// Unless a task is on hold, its start follows its preparation at once. The earlier agent may have ended before it
	// could report that.
	a.mayHaveStarted = a.status.PreparedAt != nil && !as.Hold
}

// assign applies a change of the desired state.
func (a *actor) assign(as *api.Assignment) {
	files := resolveFiles(as.Files, a.w.urls(a.t))
	a.mu.Lock()
	defer a.mu.Unlock()
	// The desired state only advances, from RUN to STOP. A task that is to stop keeps serving until it is drained.
	isNewlyDrained := as.Drained && !a.knowledge.Drained
	if as.Desired > a.knowledge.Desired || isNewlyDrained {
		a.stopReason = as.StopReason
		a.knowledge.Desired = max(as.Desired, a.knowledge.Desired)
		a.knowledge.Drained = as.Drained
		a.interrupt()
	}
	if as.Revision != "" && as.Revision != a.revision.ID {
		a.revision = task.Revision{ID: as.Revision, Files: files}
		a.secrets.Add(as)
		a.revised.Set()
	}
	if a.knowledge.Hold && !as.Hold {
		a.knowledge.Hold = false
		a.changes.Set() // without interrupt, which would end the preparation
	}
	if state := as.Status.GetState(); state >= api.TaskState_TASK_STATE_COMPLETE && a.knowledge.State < state {
		a.knowledge.State = state // LOST: the engine has given up the task
		a.givenUp = true
		// The next status replaces State, as when an attempt to stop fails. The task must stop even so, but the engine
		// never ends the drain of a lost task.
		a.knowledge.Drained = true
		a.interrupt()
	}
}

// remove records that the task is no longer assigned. The actor's goroutine then stops and deletes it.
func (a *actor) remove() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.knowledge.Removed = true
	a.interrupt()
}

// interrupt cancels the current action, so that Next is asked again; a.mu is held.
func (a *actor) interrupt() {
	if a.cancelAction != nil {
		a.cancelAction()
	}
	a.changes.Set()
	a.outageChanged.Set()
}

func (a *actor) hasEnded() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.knowledge.State >= api.TaskState_TASK_STATE_COMPLETE
}

// isOver reports whether the task has ended or was removed: it won't start any more.
func (a *actor) isOver() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.knowledge.Removed || a.knowledge.State >= api.TaskState_TASK_STATE_COMPLETE
}
