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
	w       *Worker
	t       *task.Task
	runtime Runtime
	created time.Time   // identifies the task together with its id
	changes wake.Signal // what Next considers may have changed
	revised wake.Signal // revision has changed
	resync  wake.Signal // its volumes may have the files of a task that has ended
	doubt   wake.Signal // what watchOutages considers may have changed
	// announced is set with each change of the status, for checkRoles.
	announced wake.Signal
	// sidecars are those of the task; nil: it has none.
	sidecars *sidecars
	logged   logarchive.Task // identifies the task in the log archive
	deadline *deadline       // nil: it has none
	// operator passes the one command of a console to run's goroutine; nil for other tasks.
	operator chan *consoleRequest
	// hurry cancels unhurried once a later task waits for this one's id. Only the end of its log is archived then.
	unhurried context.Context
	hurry     context.CancelFunc

	launched  bool   // its goroutine is running; guarded by w.mu
	forgotten bool   // nothing is left of the task, and the actor is about to be deleted; guarded by w.mu
	pauses    uint64 // how often the task was frozen; guarded by w.gate.mu
	// filesSince is when the task has started, for syncFiles; guarded by w.syncing.
	filesSince time.Time

	// savedMessage is the task's message from before its runtime became
	// unavailable, or nil if the runtime is available. Only run's goroutine uses it.
	savedMessage *string
	// observed is the task's state as the last action has just returned it, or nil. Only run's goroutine uses it.
	observed *task.Observed
	// blocked is set from when the task has to wait for its data until it is prepared. Only run's goroutine uses it.
	blocked bool
	// blockedAtStart is set for good once its start has had to wait for its data. blocked then stays set, too.
	blockedAtStart bool

	mu           sync.Mutex
	notBefore    time.Time // the end of its restart delay
	knowledge    task.Knowledge
	revision     task.Revision // that the task should have; t.Files are those of its first assignment
	secrets      task.Concealer
	warnings     [checkKinds]health.Warning
	status       *api.TaskStatus   // the last one known; see outage
	stale        []*api.StaleFiles // without those of its sidecars
	failedAt     time.Time         // when it last stopped being healthy
	reported     bool              // status is from this agent's own observation
	attached     bool              // this agent has seen the task run
	tried        bool              // an agent may have tried to start it
	idle         bool              // the task was seen not to run, and isn't being started
	givenUp      bool              // an assignment has said that the task has ended
	healthy      bool              // the task is ready, apart from its sidecars
	slow         bool              // its own check has passed before, and only times out now
	namespace    string
	processes    task.Processes
	cancelAction context.CancelFunc // interrupts the action in progress
	stopReason   string             // of a console
	// outage changes what is reported of status while the runtime doesn't answer.
	outage       task.Outage
	inspectError string // of the latest attempt to observe the task
	// endRoleChecks makes checkRoles start over. It is nil until that has begun.
	endRoleChecks context.CancelFunc
	// unproven is the health check of the task's image if an older orch has started the task, which didn't run it. It
	// only counts once it has succeeded: perhaps it never did.
	unproven *api.HealthCheck
}

func (w *Worker) newActor(as *api.Assignment) *actor {
	t := &task.Task{
		ID: as.TaskId, Cluster: w.Cluster, Stack: as.Stack, Service: as.Service, Slot: as.Slot, Version: as.Version,
		Spec: proto.CloneOf(as.Spec), Files: as.Files, Networks: as.Networks, Volumes: as.Volumes, Labels: as.Labels,
		SecretEnv: as.SecretEnv, Job: as.Mode == api.ModeJob, Aliases: as.Aliases, Generations: as.Generations,
		Secrets: as.SecretValues, Console: as.Console, ImageRights: as.ImageRights,
	}
	w.resolve(t)
	a := &actor{
		w: w, t: t, runtime: w.runtimes[t.Spec.Runtime], created: as.CreatedAt.AsTime(), deadline: deadlineOf(as),
		secrets: task.NewConcealer(as),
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
	a.stale = as.Status.StaleFiles
	a.filesSince = as.Status.StartedAt.AsTime()
	// The earlier agent ended during an outage of the runtime. This one finds out for itself whether that continues.
	if a.status.UnobservedSince != nil {
		a.status.UnobservedSince = nil
		a.status.HostFaultSince = nil
		a.status.Message = ""
	}
	a.tried = a.status.PreparedAt != nil && !as.Hold // the start follows the preparation at once
}

// assign applies a change of the desired state.
func (a *actor) assign(as *api.Assignment) {
	files := resolveFiles(as.Files, a.w.urls(a.t))
	a.mu.Lock()
	defer a.mu.Unlock()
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
	a.doubt.Set()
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
