package event

import (
	"cmp"
	"fmt"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

func taskEvent(before, after *api.Task) []*api.Event {
	stack, service := spec.SplitServiceID(after.ServiceId)
	e := &api.Event{
		Scope: api.ScopeTask, Stack: stack, Service: service, Task: after.Id, Node: after.NodeId,
	}
	old, current := before.GetStatus(), after.Status
	switch {
	case current.GetIgnoredStopSignal() && !old.GetIgnoredStopSignal():
		killed := proto.CloneOf(e)
		killed.Type, killed.Message = "task.killed", current.Message
		e.Type = "task.stopped" // scripts wait for this, however the task has ended
		return []*api.Event{killed, e}
	case before == nil || old.GetState() != current.GetState():
		e.Type = "task." + api.StateName(current.GetState())
		e.Message = cmp.Or(phrase.Worded(current).GetMessage(), phrase.Reason(after.Wait))
	case old.GetReady() != current.GetReady():
		e.Type, e.Message = "task.unready", phrase.Worded(current).GetMessage()
		if current.GetReady() {
			e.Type = "task.ready"
		}
	case before.Cut == 0 && after.Cut > 0: // Cut counts what was in flight when the drain timed out
		e.Type, e.Message = "task.cut", cutText(after.Cut, state.IsLingering(before))
	case after.Wait != nil && !phrase.Same(phrase.ReasonOf(before.Wait), phrase.ReasonOf(after.Wait)):
		e.Type, e.Message = "task.waits", phrase.Reason(after.Wait)
	default:
		return nil
	}
	return []*api.Event{e}
}

// cutText describes what was in flight to a task when its time to drain ended.
// A task that lingers drains beyond the service's timeout, so raising that wouldn't have helped.
func cutText(n uint32, hasLingered bool) string {
	what := fmt.Sprintf("%d connections or requests were", n)
	if n == 1 {
		what = "1 connection or request was"
	}
	if hasLingered {
		return what + " still in flight when the task had to make way for another task or change, " +
			"or had used up its hour; whatever it doesn't finish before it exits is cut"
	}
	return what + " still in flight when the drain timeout expired; whatever the task doesn't finish before it " +
		`exits is cut. To wait longer, raise the service's drain, as in drain = "5m"`
}
