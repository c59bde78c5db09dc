package worker

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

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
	doubt   wake.Signal // what attend considers may have changed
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
	revision   task.Revision   // that the task should have; t.Files are those of its first assignment
	status     *api.TaskStatus // the last one known; see outage
	reported   bool            // status is from this agent's own observation
	attached   bool            // this agent has seen the task run
	tried      bool            // an agent may have tried to start it
	idle       bool            // the task was seen not to run, and isn't being started
	givenUp    bool            // an assignment has said that the task has ended
	healthy    bool            // the task is ready, apart from its sidecars
	namespace  string
	processes  task.Processes
	current    context.CancelFunc
	stopReason string // of a console
	// outage changes what is reported of status while the runtime doesn't answer.
	outage       task.Outage
	inspectError string // of the latest attempt to observe the task
	// unproven is the health check of the task's image if an older orch has started the task, which didn't run it. It
	// only counts once it has succeeded: perhaps it never did.
	unproven *api.HealthCheck
}

func (w *Worker) newActor(as *api.Assignment) *actor {
	t := &task.Task{
		ID: as.TaskId, Cluster: w.Cluster, Stack: as.Stack, Service: as.Service, Slot: as.Slot, Version: as.Version,
		Spec: proto.CloneOf(as.Spec), Files: as.Files, Networks: as.Networks, Volumes: as.Volumes, Labels: as.Labels,
		SecretEnv: as.SecretEnv, Job: as.Mode == api.ModeJob, Aliases: as.Aliases, Generations: as.Generations,
		Secrets: as.SecretValues, Console: as.Console,
	}
	w.resolve(t)
	a := &actor{
		w: w, t: t, runtime: w.runtimes[t.Spec.Runtime], created: as.CreatedAt.AsTime(), deadline: deadlineOf(as),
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
		a.healthy = as.Status.Ready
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

// retry is the pause after a runtime has failed.
const retry = time.Second

// run drives the task until it is forgotten or ctx ends.
func (a *actor) run(ctx context.Context) {
	if a.runtime == nil {
		a.fail(fmt.Sprintf("this node has no runtime %q", a.t.Spec.Runtime))
	} else if a.t.Console {
		a.console(ctx)
	}
	ctx, cancel := context.WithCancel(ctx)
	var attending sync.WaitGroup
	defer attending.Wait()
	defer cancel()
	attending.Go(func() { a.attend(ctx) })
	defer a.watchDeadline()()
	for ctx.Err() == nil {
		var seen task.Observed
		if a.runtime != nil {
			var err error
			if seen, err = a.observe(ctx); ctx.Err() != nil {
				return
			}
			if a.inspected(err); err != nil {
				a.rest(ctx, retry)
				continue
			}
			a.runtimeRecovered()
		}
		if a.isEarlier(seen) {
			a.removeEarlier(ctx)
			a.rest(ctx, retry/10)
			continue
		}
		a.expectLog()
		k, act := a.next(ctx, seen)
		if a.deadline != nil && seen.Phase != task.Running && a.over() {
			a.w.storeDeadline(a.t.ID, nil)
		}
		switch act.action {
		case task.Rest:
			if !a.ended() || a.sidecars.stop(ctx) { // of a task that the engine has given up
				if seen.Phase == task.Exited {
					a.archiveLog(ctx)
				}
				a.rest(ctx, 0)
			}
		case task.Prepare:
			a.prepare(act.ctx)
		case task.Start:
			a.start(ctx, act.ctx)
		case task.Watch:
			a.watch(act.ctx, seen)
		case task.Stop:
			a.stop(ctx)
		case task.Finish:
			seen.Error = a.t.Secrets.Conceal(seen.Error)
			state, text, err := a.result(ctx, k, seen)
			if err != nil {
				a.inspected(err)
				a.rest(ctx, retry)
				break
			}
			if !a.sidecars.stop(ctx) {
				break // the agent ends
			}
			if state == api.TaskState_TASK_STATE_FAILED && seen.Phase == task.Exited {
				a.failed(ctx, text, seen)
			} else {
				a.finish(state, text, seen)
			}
		case task.Remove:
			if !a.sidecars.stop(ctx) || !a.w.rescue(ctx, a.unhurried, a.runtime, a.logged) {
				break // the agent ends
			}
			if err := a.runtime.Remove(ctx, a.t.ID); err != nil {
				a.w.Logger.Warn("cannot remove a task", "task", a.t.ID, "error", err)
				a.rest(ctx, retry)
			}
		case task.Forget:
			if !a.sidecars.remove(ctx) {
				break // the agent ends
			}
			a.w.Archive.Forget(a.logged.Key)
			a.w.mu.Lock()
			a.forgotten = true
			a.w.mu.Unlock()
			a.w.localChanges.Set()
			act.cancel()
			return
		}
		act.cancel()
	}
}

// observe returns the task's state. It only asks the runtime if the last action hasn't returned that.
func (a *actor) observe(ctx context.Context) (task.Observed, error) {
	if seen := a.observed; seen != nil {
		a.observed = nil
		return *seen, nil
	}
	return a.inspect(ctx, inspectTimeout)
}

type step struct {
	action task.Action
	ctx    context.Context // ends when what is desired changes
	cancel context.CancelFunc
}

func (a *actor) next(ctx context.Context, seen task.Observed) (task.Knowledge, step) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.k.Phase = seen.Phase
	a.k.TimedOut = a.k.TimedOut || a.deadline.hasPassed() && seen.Phase != task.Exited
	s := step{action: task.Next(a.k)}
	a.idle = seen.Phase != task.Running && s.action != task.Start
	a.tried = a.tried || s.action == task.Start
	s.ctx, s.cancel = context.WithCancel(ctx)
	a.current = s.cancel
	select { // Next has just considered all changes so far
	case <-a.changes.C():
	default:
	}
	return a.k, s
}

// rest waits for a change, for at most d unless that is 0.
func (a *actor) rest(ctx context.Context, d time.Duration) {
	var timeout <-chan time.Time
	if d > 0 {
		timeout = time.After(d)
	}
	select {
	case <-ctx.Done():
	case <-a.changes.C():
	case <-timeout:
	}
}

// update changes the status and, if it differs from the last one, reports it.
func (a *actor) update(change func(*api.TaskStatus)) {
	a.mu.Lock()
	if a.reported && ended(a.status) { // an action that hung may return after cancelUnstarted
		a.mu.Unlock()
		return
	}
	s := proto.CloneOf(a.status)
	s.Ready = a.healthy
	change(s)
	a.healthy = s.Ready
	all, unready := a.sidecars.statuses()
	if s.Sidecars = all; s.Ready && unready != "" {
		s.Ready, s.Message = false, unready
	}
	if s.State < a.status.State {
		s.State = a.status.State // states only advance
	}
	if s.State != a.status.State || s.StateSince == nil {
		s.StateSince = timestamppb.Now()
	}
	if s.Ready {
		s.Message = "" // messages explain why a task isn't ready
	}
	if s.Ready && !a.status.Ready {
		s.ReadySince = timestamppb.Now()
	}
	same := a.reported && proto.Equal(s, a.status)
	a.status, a.k.State, a.reported = s, s.State, true
	a.mu.Unlock()
	if !same {
		a.announce()
	}
}

// announce tells the session and the data plane that the task's status has changed.
func (a *actor) announce() {
	a.w.mu.Lock()
	a.w.changed[a.t.ID] = true
	a.w.mu.Unlock()
	a.w.reports.Set()
	a.w.localChanges.Set()
}

// report returns the status for the engine, or nil if the agent has not observed the
// task itself yet.
func (a *actor) report() *api.TaskStatus {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.reported {
		return nil
	}
	return a.outage.Apply(a.status)
}

const (
	lastLines = 100 // number of lines of a failed task's output that are searched for the reason
	maxReason = 200 // bytes
)

// failed reports a failed task. Its message is the line of the output that explains the failure, followed by how.
func (a *actor) failed(ctx context.Context, how string, seen task.Observed) {
	reading, cancel := context.WithTimeout(ctx, retry)
	defer cancel()
	var lines []task.Line
	err := a.runtime.Logs(reading, a.t.ID, task.LogOptions{Tail: lastLines}, func(l task.Line) error {
		l.Text = []byte(a.t.Secrets.Conceal(string(l.Text)))
		lines = append(lines, l)
		return nil
	})
	reason, more := task.LastWords(lines)
	if err != nil {
		reason, more = "", false
	}
	if reason = strings.ToValidUTF8(reason, "?"); len(reason) > maxReason {
		reason, more = strings.ToValidUTF8(reason[:maxReason], "")+"…", true
	}
	text := reason + "; " + how
	switch {
	case reason == "":
		text = how
	case seen.Error != "": // the runtime knows the cause, such as out of memory
		text = how + "; last output: " + reason
	}
	if volume := a.t.Unwritable(lines); volume != "" {
		text += "; " + volume
	}
	a.update(func(s *api.TaskStatus) {
		s.State, s.Ready, s.Message, s.MoreOutput = api.TaskState_TASK_STATE_FAILED, false, text, more
		s.ExitCode = seen.Code()
	})
}

// runtimeFailed reports an error of the runtime as the task's message, and waits before the next attempt.
func (a *actor) runtimeFailed(ctx context.Context, err error) {
	a.update(func(s *api.TaskStatus) {
		if a.savedMessage == nil {
			message := s.Message
			a.savedMessage = &message
		}
		s.Message = err.Error()
	})
	a.rest(ctx, retry)
}

// runtimeRecovered restores the message from before runtimeFailed.
func (a *actor) runtimeRecovered() {
	if a.savedMessage != nil {
		a.note(*a.savedMessage)
		a.savedMessage = nil
	}
}

func (a *actor) note(message string) {
	a.update(func(s *api.TaskStatus) { s.Message = message })
}

// giveUp stops the sidecars of a task and reports it as failed, unless ctx ends before.
func (a *actor) giveUp(ctx context.Context, message string) {
	if a.sidecars.stop(ctx) {
		a.fail(message)
	}
}

func (a *actor) fail(message string) {
	a.finish(api.TaskState_TASK_STATE_FAILED, message, task.Observed{})
}

func (a *actor) finish(state api.TaskState, message string, seen task.Observed) {
	a.update(func(s *api.TaskStatus) {
		s.State, s.Ready, s.Message, s.ExitCode = state, false, message, seen.Code()
	})
}
