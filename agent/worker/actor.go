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
	doubt   wake.Signal // what attend considers may have changed
	// announced is set with each change of the status, for checkRoles.
	announced wake.Signal
	// sidecars are those of the task; nil: it has none.
	sidecars *sidecars
	logged   logarchive.Task
	deadline *deadline // nil: it has none
	// operator passes the one command of a console to run's goroutine; nil for other tasks.
	operator chan *consoleRequest
	// hurry ends unhurried, once a later task waits for the id.
	unhurried context.Context
	hurry     context.CancelFunc

	launched, forgotten bool   // guarded by w.mu
	pauses              uint64 // how often the task was frozen; guarded by w.gate.mu
	// filesSince is when the task has started, for syncFiles; guarded by w.syncing.
	filesSince time.Time

	// savedMessage is the task's message from before its runtime became
	// unavailable, or nil if the runtime is available. Only run's goroutine uses it.
	savedMessage *string
	// observed is the task's state as the last action has just returned it, or nil. Only run's goroutine uses it.
	observed *task.Observed
	// blocked is set from when the task has to wait for its data until it is prepared. Only run's goroutine uses it.
	blocked bool
	// blockedAtStart is set once its start had to wait: being prepared again is no news then.
	blockedAtStart bool

	mu         sync.Mutex
	notBefore  time.Time
	k          task.Knowledge
	revision   task.Revision // that the task should have; t.Files are those of its first assignment
	secrets    task.Concealer
	warnings   [2]health.Warning // from the readiness and the liveness check
	status     *api.TaskStatus   // the last one known; see outage
	stale      []*api.StaleFiles // without those of its sidecars
	failedAt   time.Time         // when it last stopped being healthy
	reported   bool              // status is from this agent's own observation
	attached   bool              // this agent has seen the task run
	tried      bool              // an agent may have tried to start it
	idle       bool              // the task was seen not to run, and isn't being started
	givenUp    bool              // an assignment has said that the task has ended
	healthy    bool              // the task is ready, apart from its sidecars
	slow       bool              // its own check has passed before, and only times out now
	namespace  string
	processes  task.Processes
	current    context.CancelFunc
	stopReason string // of a console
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
	a.revision, a.givenUp = task.Revision{ID: as.Revision, Files: t.Files}, ended(as.Status)
	a.k = task.Knowledge{Desired: as.Desired, State: as.Status.GetState(), Hold: as.Hold, Drained: as.Drained}
	// The engine's status holds until this agent has observed the task, so that an
	// adopted task stays in rotation.
	a.status = &api.TaskStatus{TaskId: t.ID}
	if as.Status != nil {
		a.status = proto.CloneOf(as.Status)
		a.healthy, a.slow = as.Status.Ready, as.Status.Slow
		a.stale, a.filesSince = as.Status.StaleFiles, as.Status.StartedAt.AsTime()
	}
	if s := a.status; s.UnobservedSince != nil { // an outage has outlasted the agent, which finds out again
		s.UnobservedSince, s.HostFaultSince, s.Message = nil, nil, ""
	}
	a.tried = a.status.PreparedAt != nil && !as.Hold // the start follows the preparation at once
	t.Network = task.NetworkOf(t.ID, t.Spec)
	a.sidecars = w.newSidecars(a, as.Status.GetSidecars())
	if as.Console {
		a.operator, a.stopReason = make(chan *consoleRequest), as.StopReason
	}
	if as.NotBefore != nil {
		a.notBefore = as.NotBefore.AsTime()
	}
	return a
}

// assign applies a change of the desired state.
func (a *actor) assign(as *api.Assignment) {
	files := resolveFiles(as.Files, a.w.urls(a.t))
	a.mu.Lock()
	defer a.mu.Unlock()
	if as.Desired > a.k.Desired || as.Drained && !a.k.Drained {
		a.stopReason = as.StopReason
		a.k.Desired, a.k.Drained = max(as.Desired, a.k.Desired), as.Drained
		a.interrupt()
	}
	if as.Revision != "" && as.Revision != a.revision.ID {
		a.revision = task.Revision{ID: as.Revision, Files: files}
		a.secrets.Add(as)
		a.revised.Set()
	}
	if a.k.Hold && !as.Hold {
		a.k.Hold = false
		a.changes.Set() // without interrupt, which would end the preparation
	}
	if state := as.Status.GetState(); state >= api.TaskState_TASK_STATE_COMPLETE && a.k.State < state {
		a.k.State = state // LOST: the engine has given up the task
		a.givenUp = true
		a.interrupt()
	}
}

func (a *actor) remove() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.k.Removed = true
	a.interrupt()
}

// interrupt cancels the current action, so that Next is asked again; a.mu is held.
func (a *actor) interrupt() {
	if a.current != nil {
		a.current()
	}
	a.changes.Set()
	a.doubt.Set()
}

func (a *actor) ended() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.k.State >= api.TaskState_TASK_STATE_COMPLETE
}

// over reports whether the task has ended or was removed: it won't start any more.
func (a *actor) over() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.k.Removed || a.k.State >= api.TaskState_TASK_STATE_COMPLETE
}
