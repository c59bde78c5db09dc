package volume

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/prose"
)

// lastReplaced handles `orch volume undelete STACK`, where r.Volume is the stack's name. It returns the rows that the
// most recent operation has put into the trash.
func lastReplaced(v state.View, r *api.VolumeRequest) ([]*api.Volume, error) {
	if r.Node != "" || r.Generation != nil {
		return nil, refuse(state.Invalid, "--node and --generation need a volume: write STACK/VOLUME")
	}
	replaced := filter(v.VolumesOf(r.Volume), func(c *api.Volume) bool { return c.Trash.GetOperation() != "" })
	if len(replaced) == 0 {
		return nil, refuse(state.NotFound, "the trash has no data that a restore or a move of stack %q has "+
			"replaced; `orch volume ls --trash` lists what it has", r.Volume)
	}
	newest := newestReplaced(v, replaced)
	rows := withSameOperation(v, []*api.Volume{newest})
	for _, other := range replaced {
		if !slices.Contains(rows, other) && wereRecoveredTogether(v, newest, other) {
			rows = append(rows, other)
		}
	}
	rows, err := withoutHistories(v, rows)
	if err != nil {
		return nil, err
	}
	if err := checkNoNewerDataRemoved(v, rows); err != nil {
		return nil, err
	}
	return rows, nil
}

// newestReplaced returns one of the rows that the last operation has replaced. A move that was already under way
// doesn't come after a restore, even if it commits later, as it does at once if the restore stops the tasks that it has
// been waiting to stop. The plan of that restore has promised that `orch volume undelete STACK` reverses it.
func newestReplaced(v state.View, replaced []*api.Volume) *api.Volume {
	byTime := func(a, b *api.Volume) int { return a.Trash.At.AsTime().Compare(b.Trash.At.AsTime()) }
	newest := slices.MaxFunc(replaced, byTime)
	others := filter(replaced, func(row *api.Volume) bool { return moveOf(v, row) == nil })
	if len(others) == 0 {
		return newest
	}
	other := slices.MaxFunc(others, byTime)
	beganLater := func(row *api.Volume) bool {
		move := moveOf(v, row)
		return move != nil && !move.StartedAt.AsTime().Before(other.Trash.At.AsTime())
	}
	if slices.ContainsFunc(replaced, beganLater) {
		return newest
	}
	return other
}

// moveOf returns the move that has put a copy into the trash, if that is still its volume's newest operation; or nil.
func moveOf(v state.View, old *api.Volume) *api.VolumeOperation {
	if old.Trash.ReasonPhrase.GetCode() != phrase.MovedTo("").Code {
		return nil
	}
	return operationOf(v, old)
}

// operationOf returns the operation that has put a copy into the trash, if that is still its volume's newest; or nil.
func operationOf(v state.View, old *api.Volume) *api.VolumeOperation {
	for _, row := range filter(v.Copies(old.Id), isLive) {
		if row.Operation.GetId() == old.Trash.Operation {
			return row.Operation
		}
	}
	return nil
}

// maxRecoveryGap is how far apart two recoveries from one node may start, and still be reversed together. Orphaned
// copies never expire, so one may be left from an earlier loss of that node.
const maxRecoveryGap = time.Hour

// wereRecoveredTogether reports whether two copies were orphaned by one loss of their node. `orch volume recover
// --from` starts a separate recovery for each group of volumes.
func wereRecoveredTogether(v state.View, a, b *api.Volume) bool {
	first := recoveryOf(v, a)
	second := recoveryOf(v, b)
	if first == nil || second == nil || a.NodeId != b.NodeId {
		return false
	}
	return first.StartedAt.AsTime().Sub(second.StartedAt.AsTime()).Abs() <= maxRecoveryGap
}

// recoveryOf returns the recovery that has orphaned a copy, if that is still its volume's newest operation; or nil.
func recoveryOf(v state.View, orphan *api.Volume) *api.VolumeOperation {
	if !state.IsOrphaned(orphan) || isBeingPurged(orphan) {
		return nil
	}
	return operationOf(v, orphan)
}

// withoutHistories leaves out the older copies of histories, which lack what has been recorded since.
func withoutHistories(v state.View, rows []*api.Volume) ([]*api.Volume, error) {
	isHistory := func(row *api.Volume) bool { return v.HistoryIn(row.Id) != nil }
	hasOtherData := len(filter(rows, isHistory)) < len(rows)
	isShorter := func(row *api.Volume) bool {
		// An older orch restored a history along with its stack. The copy in the trash has what that restore has cut
		// off, and belongs to the database that returns.
		wasCutOff := hasOtherData && phrase.Same(row.Trash.ReasonPhrase, phrase.ReplacedByRestore)
		return isHistory(row) && !wasCutOff
	}
	others := slices.DeleteFunc(slices.Clone(rows), isShorter)
	for _, history := range filter(rows, isShorter) {
		// Volumes only change their node in one operation if they are tied together, so the others can't return alone.
		hasChangedNode := v.CopyOn(history.Id, history.NodeId) == nil
		isOfSameOperation := func(c *api.Volume) bool { return c.Trash.Operation == history.Trash.Operation }
		isTied := hasChangedNode && slices.ContainsFunc(others, isOfSameOperation)
		// Going on to an earlier operation would take data back that the operator may not have in mind.
		if len(others) == 0 || isTied {
			return nil, refuse(state.InUse, "the last operation on stack %q has replaced volume %q, which is a "+
				"history and would lose what it has recorded since: to reverse it anyway, %s. To reverse an earlier "+
				"operation, name one of its volumes from `orch volume ls --trash`",
				history.Stack(), history.Id, wayToUndelete(v, history))
		}
	}
	return others, nil
}

// checkNoUndeleteInProgress refuses to bring back rows that an undelete is still replacing. An operator who repeats an
// interrupted `orch volume undelete STACK` wants it to finish, and would instead apply the restore again.
func checkNoUndeleteInProgress(v state.View, rows []*api.Volume, now time.Time) error {
	for _, row := range rows {
		isInProgress := func(c *api.Volume) bool { return isBeingUndeleted(v, c, row.Trash.GetPauses(), now) }
		if slices.ContainsFunc(v.Copies(row.Id), isInProgress) {
			return refuse(state.InUse, "an undelete of stack %q is in progress, so nothing was changed: `orch ps` "+
				"shows when its tasks are ready; to reverse that undelete, %s",
				row.Stack(), wayToUndelete(v, row))
		}
	}
	return nil
}

// isBeingUndeleted reports whether a row has just left the trash, and the services that were paused for that aren't
// back yet. A pause that is overdue doesn't count, as the wait of its tasks then advises `orch volume undelete STACK`.
func isBeingUndeleted(v state.View, row *api.Volume, paused []string, now time.Time) bool {
	// Otherwise the commit of a restore has chosen the row, and the pause is that restore's.
	hasLeftTrash := slices.ContainsFunc(row.TrashStays, func(s *api.TrashStay) bool {
		return proto.Equal(s.To, row.ChosenAt)
	})
	if row.InTrash() || !hasLeftTrash {
		return false
	}
	if row.Pause != nil {
		return now.Before(row.Pause.Deadline.AsTime())
	}
	// The pause ends once the database is ready, but an application may take a while longer.
	isRecent := now.Sub(row.ChosenAt.AsTime()) < pauseStopTimeout
	return isRecent && slices.ContainsFunc(paused, func(id string) bool { return isStarting(v, id) })
}

// isStarting reports whether a service has a task that has yet to become ready, and doesn't follow a failure.
func isStarting(v state.View, service string) bool {
	if v.Service(service).GetSpec().GetMode() == api.ModeJob {
		return false
	}
	return slices.ContainsFunc(v.TasksOf(service), func(t *api.Task) bool {
		return state.Wanted(t) && t.Failures == 0 && t.Status.GetReadySince() == nil
	})
}

// UndeleteCommand returns the command that takes exactly this copy out of the trash, with the rest of its operation.
func UndeleteCommand(v state.View, row *api.Volume) string {
	return fmt.Sprintf("orch volume undelete %s %s", row.Id, flagsOf(row, v.Copies(row.Id)))
}

// wayToUndelete returns "run" and the commands that take some copies out of the trash. If one of them would be refused,
// it says what has to come first instead.
func wayToUndelete(v state.View, rows ...*api.Volume) string {
	var commands []string
	for _, row := range rows {
		// The operator and the time only go into the change, which is dropped.
		if _, err := Undelete(v, RequestFor(row, v.Copies(row.Id)), "", time.Time{}); err != nil {
			return "resolve this first: " + err.Error()
		}
		commands = append(commands, "`"+UndeleteCommand(v, row)+"`")
	}
	slices.Sort(commands)
	return "run " + prose.List(slices.Compact(commands)) // the copies of several replicas may lead to the same one
}

// IsLastReplaced reports whether `orch volume undelete STACK` means a copy.
func IsLastReplaced(v state.View, row *api.Volume) bool {
	rows, _ := lastReplaced(v, &api.VolumeRequest{Volume: row.Stack()})
	return slices.Contains(rows, row)
}
