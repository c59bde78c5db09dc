package operation

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// A move only waits for the services that ask for it, by min_available or by a volume that is a replica. It never
// waits for more replicas than stay where they are, so the volume of a single replica can always move.

// shortage is a service that would have too few ready replicas while a move stops some.
type shortage struct {
	service string
	least   int      // how many of the other slots have to serve
	out     []string // those that don't
	isAsked bool     // the move has to wait for them
}

// shortages returns the services that can't spare the tasks of a move now. stopping has the slots that other
// operations have begun to stop since the view.
func shortages(v state.View, rows []*api.Volume, stopping []string) (all []shortage) {
	op := rows[0].GetOperation()
	if op.GetKind() != api.OperationMove || op.Forced {
		return nil
	}
	// A member of a replicated database counts while it runs: it may only be unready because its peers are.
	hasReplica := slices.ContainsFunc(rows, v.IsReplica)
	counts := func(t *api.Task) bool {
		hasStarted := t.Status.GetState() >= api.TaskState_TASK_STATE_STARTING
		return state.Serving(t) || hasReplica && hasStarted && state.Wanted(t)
	}
	var services []string
	for _, slot := range op.Slots {
		if tasks := v.TasksIn(slot); slices.ContainsFunc(tasks, counts) {
			services = append(services, tasks[0].ServiceId)
		}
	}
	for _, id := range slices.Compact(services) {
		svc := v.Service(id)
		serving, out := v.Peers(id, op.Slots)
		others := len(serving) + len(out)
		for _, slot := range serving {
			if slices.Contains(stopping, slot) {
				out = append(out, slot)
			}
		}
		if least := min(v.MinAvailable(svc, v.Declared(id)), others); others-len(out) < least {
			isAsked := svc.Spec.GetUpdate().GetMinAvailable() != "" || hasReplica
			all = append(all, shortage{id, least, out, isAsked})
		}
	}
	return all
}

// AwaitsPeers returns why the operation of some rows may not stop its tasks now, or nil.
func AwaitsPeers(v state.View, rows []*api.Volume) *api.Phrase {
	return newRun(v, rows, time.Time{}).awaitsPeers()
}

func (r *run) awaitsPeers() *api.Phrase {
	for _, s := range shortages(r.view, r.rows, r.stopping) {
		if s.isAsked {
			return phrase.MoveAwaitsPeers(r.named(), r.target(), phrase.TooFewReady(s.service, s.least, s.out))
		}
	}
	return nil
}

// Warning returns that a move stops a replica although others don't serve, or "".
func (s *Started) Warning(v state.View) string {
	if s.Operation == nil || s.Operation.Committed() {
		return ""
	}
	for _, short := range shortages(v, s.Rows, nil) {
		if !short.isAsked {
			return fmt.Sprintf("the move stops a replica of %s although others aren't ready (%s); it would wait for "+
				"them if the service set min_available", short.service, strings.Join(short.out, ", "))
		}
	}
	return ""
}
