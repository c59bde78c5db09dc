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
	"orch/internal/conceal"
)

// update changes the status and, if it differs from the last one, reports it. change is called with a.mu held. The
// Ready and Slow that it sees and sets are the task's own, without regard to its sidecars.
func (a *actor) update(change func(*api.TaskStatus)) {
	a.mu.Lock()
	// A final status never changes. For example, cancelUnstarted may have reported the task as stopped while its
	// preparation hung, and that preparation returns later.
	if a.isOwnStatus && hasEnded(a.status) {
		a.mu.Unlock()
		return
	}
	s := proto.CloneOf(a.status)
	s.Ready, s.Slow = a.healthy, a.slow
	change(s)
	if a.healthy && !s.Ready {
		a.failedAt = time.Now()
	}
	a.healthy = s.Ready
	a.slow = s.Slow
	a.completeStatus(s)
	isUnchanged := a.isOwnStatus && proto.Equal(s, a.status)
	a.status = s
	a.knowledge.State = s.State
	a.isOwnStatus = true
	a.mu.Unlock()
	if !isUnchanged {
		a.announce() // it takes w.mu, which must not be locked after a.mu
	}
}

// completeStatus sets the fields of a new status that follow from the sidecars and the previous status; a.mu is held.
func (a *actor) completeStatus(s *api.TaskStatus) {
	s.StaleFiles = slices.Concat(a.stale, a.hidden, a.sidecars.staleFiles())
	sidecars, whyUnready, isSidecarFailing := a.sidecars.statuses()
	s.Sidecars = sidecars
	if s.Ready && whyUnready != "" {
		s.Ready = false
		s.Message = whyUnready
	}
	s.State = max(s.State, a.status.State) // states only advance
	// A slow task still gets traffic if no task is ready. So none of its checks may fail other than by timing out.
	hasOnlyTimeouts := (a.healthy || a.slow) && !isSidecarFailing
	s.Slow = s.State == api.TaskState_TASK_STATE_RUNNING && !s.Ready && hasOnlyTimeouts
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
		s.UnreadySince = nil
	}
	if !s.Ready && a.status.Ready {
		s.UnreadySince = timestamppb.Now()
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
	if !a.isOwnStatus {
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

	lastLinesTimeout = time.Second // how long reading them may delay the report of the failure
)

// failWithOutput reports a task that has exited with a failure. Its message is the line of the output that explains
// the failure, followed by how it has ended.
func (a *actor) failWithOutput(ctx context.Context, how string, seen task.Observed) {
	reading, cancel := context.WithTimeout(ctx, lastLinesTimeout)
	defer cancel()
	var lines []task.Line
	err := a.runtime.Logs(reading, a.t.ID, task.LogOptions{Tail: lastLines}, func(l task.Line) error {
		lines = append(lines, l)
		return nil
	})
	text := how
	hasMoreOutput := false
	if err == nil { // otherwise the lines may lack the end of the output
		text, hasMoreOutput = withLastWords(how, lines, seen)
	}
	text = seen.ExplainFormat(text)
	if volume := a.t.Unwritable(lines); volume != "" {
		text += "; " + volume
	}
	a.update(func(s *api.TaskStatus) {
		s.State = api.TaskState_TASK_STATE_FAILED
		s.Ready = false
		s.Message = text
		s.MoreOutput = hasMoreOutput
		s.ExitCode = seen.Code()
	})
}

// withLastWords combines how a task has ended with the line of its output that explains why. The cause comes first.
func withLastWords(how string, lines []task.Line, seen task.Observed) (message string, hasMoreOutput bool) {
	reason, hasMoreOutput := task.LastWords(lines)
	if reason == "" {
		return how, hasMoreOutput
	}
	reason = strings.ToValidUTF8(reason, "?")
	if len(reason) > maxReason {
		reason = strings.ToValidUTF8(reason[:maxReason], "") + conceal.Ellipsis // the cut may have split a character
		hasMoreOutput = true
	}
	if seen.Error != "" { // the runtime knows the cause, such as out of memory
		return how + "; last output: " + reason, hasMoreOutput
	}
	return reason + "; " + how, hasMoreOutput
}

// reportRuntimeError reports an error of the runtime as the task's message, and waits before the next attempt.
func (a *actor) reportRuntimeError(ctx context.Context, err error) {
	a.update(func(s *api.TaskStatus) {
		if a.savedMessage == nil {
			a.savedMessage = new(s.Message)
		}
		s.Message = err.Error()
	})
	a.sleep(ctx, retryDelay)
}

// clearRuntimeError restores the message from before reportRuntimeError.
func (a *actor) clearRuntimeError() {
	if a.savedMessage != nil {
		a.setMessage(*a.savedMessage)
		a.savedMessage = nil
	}
}

func (a *actor) setMessage(message string) {
	a.update(func(s *api.TaskStatus) { s.Message = message })
}

// giveUp stops the sidecars of a task and reports it as failed, unless ctx ends before.
func (a *actor) giveUp(ctx context.Context, message string) {
	if a.sidecars.stop(ctx) {
		a.fail(message)
	}
}

// fail reports the task as failed, without an exit code.
func (a *actor) fail(message string) {
	a.finish(api.TaskState_TASK_STATE_FAILED, message, task.Observed{})
}

// finish reports the task's final state.
func (a *actor) finish(state api.TaskState, message string, seen task.Observed) {
	a.update(func(s *api.TaskStatus) {
		s.State = state
		s.Ready = false
		s.Message = message
		s.ExitCode = seen.Code()
	})
}

func hasStarted(s *api.TaskStatus) bool { return s.GetState() >= api.TaskState_TASK_STATE_STARTING }

func hasEnded(s *api.TaskStatus) bool { return s.GetState() >= api.TaskState_TASK_STATE_COMPLETE }
