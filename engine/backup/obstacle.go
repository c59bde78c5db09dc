package backup

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// obstacle is why a run can't start.
type obstacle struct {
	why          *api.Phrase
	advice       advice // how to remove it, if that is known
	temporary    bool   // it ends by itself, so an operator's request is queued instead of refused
	wakesService bool   // the dump's service is asleep, and a queued run wakes it; see startScheduled
}

// isLasting reports whether there is an obstacle that won't end by itself. o may be nil.
func (o *obstacle) isLasting() bool { return o != nil && !o.temporary }

// obstacleOf returns why a queued run can't start, apart from other runs, or nil.
func (s *subject) obstacleOf(v state.View, run *api.BackupRun) *obstacle {
	switch {
	case s.isCluster():
		return nil // the leader does the work, and needs no volume
	case run.Kind == api.RunBackup:
		if t := s.trackOf(run); t != nil {
			return t.obstacle(v)
		}
		return &obstacle{why: phrase.BackupUndeclared}
	case run.Kind == api.RunVerify && !s.hasUnexpired(run.Backup.GetId()):
		return &obstacle{why: phrase.BackupDeleted(run.Backup.ShortID())}
	}
	return nodeObstacle(v.NodeNamed(run.NodeName), run.NodeName)
}

func (s *subject) hasUnexpired(id string) bool {
	return slices.ContainsFunc(s.backups, func(b *api.Backup) bool { return b.Id == id && b.ExpiredAt == nil })
}

func canRunRestic(n *api.Node) bool { return nodeObstacle(n, "") == nil }

// nodeObstacle returns why a node can't run restic, or nil. n is nil if it was removed.
func nodeObstacle(n *api.Node, name string) *obstacle {
	switch {
	case n == nil:
		return &obstacle{why: phrase.HolderRemoved(name), advice: adviseVolumeList()}
	case n.Status != api.NodeUp:
		return &obstacle{why: phrase.NodeDown(name), advice: manualAdvice(fmt.Sprintf("start orch on node %q", name))}
	case n.Facts.GetRestic() == "":
		return &obstacle{
			why: phrase.NoRestic(name),
			advice: manualAdvice("install it there, as with `apt-get install restic`, " +
				"or run `orch bootstrap --install-restic`"),
		}
	}
	return nil
}

// obstacle returns why a track can't be backed up now, or nil.
func (t *track) obstacle(v state.View) *obstacle {
	switch {
	case !t.isDeclared():
		return &obstacle{why: phrase.BackupUndeclared}
	case v.IsRehearsal():
		return &obstacle{why: phrase.Rehearsal}
	case t.isCluster():
		return nil
	case v.BackupTarget(t.spec.Target) == nil:
		return &obstacle{
			why:    phrase.NoBackupTarget(t.spec.Target),
			advice: manualAdvice("add it: `orch backup target add " + t.spec.Target + " URL`"),
		}
	case t.row == nil:
		return &obstacle{why: phrase.NeverReady}
	}
	if o := nodeObstacle(v.Node(t.row.NodeId), t.row.NodeName); o != nil {
		return o
	}
	if o := t.dataObstacle(); o != nil {
		return o
	}
	return t.taskObstacle(v)
}

// dataObstacle returns why the row must not be read, or nil.
func (t *track) dataObstacle() *obstacle {
	unsettled := func(how string) *obstacle {
		return &obstacle{why: phrase.DataUnsettled(t.row.NodeName, how), advice: adviseVolumeList()}
	}
	switch row := t.row; {
	case row.Missing: // its node reports that it is gone
		return unsettled("missing")
	case row.Outdated: // another copy has replaced it
		return unsettled("outdated")
	case row.Unowned: // an operator has yet to adopt it
		return unsettled("unowned")
	case row.Busy():
		return &obstacle{why: phrase.AwaitsOperation(volumeop.Of(row.Operation).Noun), temporary: true}
	case !row.Exists:
		return &obstacle{why: phrase.NeverReady}
	}
	return nil
}

// taskObstacle returns what the stack and its tasks put in the way of a backup, or nil.
func (t *track) taskObstacle(v state.View) *obstacle {
	stack, tasks := v.Stack(t.row.Stack()), t.tasks(v)
	inspect := adviseTaskList(stack.Name)
	if name := t.replacedService(v, stack); name != "" {
		return &obstacle{why: phrase.AwaitsUpdate(stack.Release, name), advice: inspect, temporary: true}
	}
	if t.spec.Consistency == api.ConsistencyDump {
		if o := t.dumpObstacle(v, stack.Name, tasks); o != nil {
			return o
		}
	}
	if !t.isInitialized(stack, tasks) {
		return &obstacle{why: phrase.NeverReady, advice: inspect}
	}
	return nil
}

// dumpObstacle returns why none of a row's tasks can make a dump, or nil.
func (t *track) dumpObstacle(v state.View, stack string, tasks []*api.Task) *obstacle {
	name := t.spec.Service
	svc := v.Service(spec.ServiceID(stack, name))
	// An autoscaled service may sleep with no tasks. It can't be woken if it is Idle, as when its stack is stopped.
	mayWake := svc.GetSpec().GetAutoscale() != nil && !v.Idle(svc)
	if mayWake && state.IsAsleep(svc) {
		return &obstacle{
			why: phrase.WakesForDump(name), advice: adviseTaskList(stack), temporary: true, wakesService: true,
		}
	}
	for _, task := range tasks {
		if state.Serving(task) && v.Service(task.ServiceId).GetName() == name {
			return nil
		}
	}
	// A service that can sleep may have just been woken, so that its task is still starting.
	return &obstacle{why: phrase.NoTaskToDump(name), advice: adviseTaskList(stack), temporary: mayWake}
}

// isInitialized reports whether a task has finished setting up the row's data. A database that is still creating its
// files can't be restored.
func (t *track) isInitialized(stack *api.Stack, tasks []*api.Task) bool {
	if slices.ContainsFunc(tasks, hasBeenReady) {
		return true
	}
	// Old tasks are deleted, so two other signs count as well: a backup of the same data, or a stack that has worked
	// and runs no task on the volume now.
	if len(t.unexpired) > 0 && t.newest().Generation == t.row.Generation {
		return true
	}
	return stack.StableRelease > 0 && !slices.ContainsFunc(tasks, state.Live)
}

func hasBeenReady(task *api.Task) bool {
	switch task.Status.GetState() {
	case api.TaskState_TASK_STATE_RUNNING, api.TaskState_TASK_STATE_COMPLETE:
		return true
	default:
		return task.Status.GetReadySince() != nil
	}
}
