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
//
// For example, db has three replicas and a min_available of 2. A move of db.1 waits while db.3 isn't ready. The peers
// are the slots that don't move, here db.2 and db.3.

// shortage is a service that would have too few ready replicas while a move stops some.
type shortage struct {
	service    string
	required   int      // how many of the slots that don't move have to serve
	notServing []string // the ids of those that don't
	mustWait   bool     // false: the operator only gets a warning
}

// shortages returns the services that can't spare the tasks of a move now. stopping has the slots that other
// operations have begun to stop since the view.
func shortages(v state.View, rows []*api.Volume, stopping []string) (all []shortage) {
	op := rows[0].GetOperation()
	if op.GetKind() != api.OperationMove || op.Forced {
		return nil
	}
	movesReplica := slices.ContainsFunc(rows, v.IsReplicaVolume)
	for _, id := range interruptedServices(v, op, movesReplica) {
		svc := v.Service(id)
		serving, notServing := v.Peers(id, op.Slots)
		peers := len(serving) + len(notServing)
		for _, slot := range serving {
			if slices.Contains(stopping, slot) {
				notServing = append(notServing, slot)
			}
		}
		available := peers - len(notServing)
		replicas := v.CountRegular(id)
		required := min(v.MinAvailable(svc, replicas), peers)
		if available < required {
			all = append(all, shortage{
				service:    id,
				required:   required,
				notServing: notServing,
				mustWait:   movesReplica || svc.Spec.GetUpdate().GetMinAvailable() != "",
			})
		}
	}
	return all
}

// interruptedServices returns the ids of the services that would lose a working task to a move.
func interruptedServices(v state.View, op *api.VolumeOperation, movesReplica bool) (ids []string) {
	isWorking := func(t *api.Task) bool {
		if state.Serving(t) {
			return true
		}
		// A member of a replicated database counts while it runs: it may only be unready because its peers are.
		return movesReplica && state.Wanted(t) && t.Status.GetState() >= api.TaskState_TASK_STATE_STARTING
	}
	for _, slot := range op.Slots {
		if tasks := v.TasksIn(slot); slices.ContainsFunc(tasks, isWorking) {
			ids = append(ids, tasks[0].ServiceId)
		}
	}
	return slices.Compact(ids) // the slots are sorted
}

// AwaitsPeers returns why the operation of some rows may not stop its tasks now, or nil.
func AwaitsPeers(v state.View, rows []*api.Volume) *api.Phrase {
	return newRunner(v, rows, time.Time{}).awaitsPeers() // which doesn't read the time
}

func (r *runner) awaitsPeers() *api.Phrase {
	for _, s := range shortages(r.view, r.rows, r.stopping) {
		if s.mustWait {
			why := phrase.TooFewReady(s.service, s.required, s.notServing)
			return phrase.MoveAwaitsPeers(r.commandArgument(), r.targetName(), why)
		}
	}
	return nil
}

// Warning returns what an operator should know before a move, or "".
func (s *Started) Warning(v state.View) string {
	if s.Operation == nil || s.Operation.Committed() {
		return ""
	}
	return strings.Join(slices.Concat(s.replicaWarnings(v), s.SharedNodeWarnings(v)), "; ")
}

// replicaWarnings returns one warning if a move stops a replica although others don't serve.
func (s *Started) replicaWarnings(v state.View) []string {
	for _, short := range shortages(v, s.Rows, nil) {
		if !short.mustWait {
			return []string{fmt.Sprintf("the move stops a replica of %s although others aren't ready (%s); it would "+
				"wait for them if the service set min_available", short.service, strings.Join(short.notServing, ", "))}
		}
	}
	return nil
}
