package worker

import (
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/agent/task"
	"orch/engine/api"
)

// update changes the status and, if it differs from the last one, reports it.
func (a *actor) update(change func(*api.TaskStatus)) {
	a.mu.Lock()
	if a.reported && ended(a.status) { // an action that hung may return after cancelUnstarted
		a.mu.Unlock()
		return
	}
	s := proto.CloneOf(a.status)
	s.Ready, s.Slow = a.healthy, a.slow
	change(s)
	if a.healthy && !s.Ready {
		a.failedAt = time.Now()
	}
	a.healthy, a.slow = s.Ready, s.Slow
	s.StaleFiles = slices.Concat(a.stale, a.sidecars.staleFiles())
	all, unready, isFailing := a.sidecars.statuses()
	if s.Sidecars = all; s.Ready && unready != "" {
		s.Ready, s.Message = false, unready
	}
	s.State = max(s.State, a.status.State) // states only advance
	s.Slow = !s.Ready && (a.healthy || a.slow) && !isFailing && s.State == api.TaskState_TASK_STATE_RUNNING
	if s.State != a.status.State || s.StateSince == nil {
		s.StateSince = timestamppb.Now()
	}
	if !mayHaveRoles(s) {
		s.Roles = nil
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
	a.announced.Set()
}

// report returns the status for the engine, or nil if the agent has not observed the
// task itself yet. Every status leaves through here, so this is where its texts lose their secrets.
func (a *actor) report() *api.TaskStatus {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.reported {
		return nil
	}
	s := a.outage.Apply(a.status)
	if s.Message != "" || s.ReloadError != "" { // the statuses of sidecars have passed through here already
		s = proto.CloneOf(s)
		s.Message, s.ReloadError = a.secrets.Conceal(s.Message), a.secrets.Conceal(s.ReloadError)
	}
	return s
}

// conceal returns a text without the task's secrets.
func (a *actor) conceal(text string) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.secrets.Conceal(text)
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
		lines = append(lines, l)
		return nil
	})
	reason, more := task.LastWords(lines)
	if err != nil {
		reason, more = "", false
	}
	if reason = strings.ToValidUTF8(reason, "?"); len(reason) > maxReason {
		reason, more = strings.ToValidUTF8(reason[:maxReason], "")+task.Ellipsis, true
	}
	text := reason + "; " + how
	switch {
	case reason == "":
		text = how
	case seen.Error != "": // the runtime knows the cause, such as out of memory
		text = how + "; last output: " + reason
	}
	text = seen.ExplainFormat(text)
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
			a.savedMessage = new(s.Message)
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
