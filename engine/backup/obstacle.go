package backup

import (
	"cmp"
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
	why    *api.Phrase
	advice advice // how to remove it, if that is known
	passes bool   // it ends by itself
	wakes  bool   // it ends once a run is queued, which wakes the service of its dump
}

// obstacleOf returns why a queued run can't start, apart from other runs, or nil.
func (s *subject) obstacleOf(v state.View, run *api.BackupRun) *obstacle {
	switch {
	case s.isCluster():
		return nil
	case run.Kind == api.RunBackup:
		return s.track(run.Copy, run.Target).obstacle(v)
	case run.Kind == api.RunVerify && !slices.ContainsFunc(s.backups, func(b *api.Backup) bool {
		return b.Id == run.Backup.GetId() && b.ExpiredAt == nil
	}):
		return &obstacle{why: phrase.BackupDeleted(run.Backup.ShortID())}
	}
	return nodeObstacle(v.NodeNamed(run.NodeName), run.NodeName)
}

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

// obstacle returns why a track can't be backed up now, or nil. t may be nil.
func (t *track) obstacle(v state.View) *obstacle {
	switch {
	case t == nil || t.spec == nil:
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
	return cmp.Or(t.dataObstacle(), t.taskObstacle(v))
}

// dataObstacle returns why the row must not be read, or nil.
func (t *track) dataObstacle() *obstacle {
	unsettled := func(how string) *obstacle {
		return &obstacle{why: phrase.DataUnsettled(t.row.NodeName, how), advice: adviseVolumeList()}
	}
	switch row := t.row; {
	case row.Missing:
		return unsettled("missing")
	case row.Outdated:
		return unsettled("outdated")
	case row.Unowned:
		return unsettled("unowned")
	case row.Busy():
		return &obstacle{why: phrase.AwaitsOperation(volumeop.Of(row.Operation).Noun), passes: true}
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
		return &obstacle{why: phrase.AwaitsUpdate(stack.Release, name), advice: inspect, passes: true}
	}
	svc := v.Service(spec.ServiceID(stack.Name, t.spec.Service))
	mayWake := svc.GetSpec().GetAutoscale() != nil && !v.Idle(svc)
	if t.spec.Consistency == api.ConsistencyDump && mayWake && state.IsAsleep(svc) {
		return &obstacle{why: phrase.WakesForDump(t.spec.Service), advice: inspect, passes: true, wakes: true}
	}
	if t.spec.Consistency == api.ConsistencyDump && !slices.ContainsFunc(tasks, func(task *api.Task) bool {
		return state.Serving(task) && v.Service(task.ServiceId).GetName() == t.spec.Service
	}) {
		return &obstacle{why: phrase.NoTaskToDump(t.spec.Service), advice: inspect, passes: mayWake}
	}
	// A database that is still creating its files isn't worth a backup. Old tasks are deleted, so a volume also counts
	// as used if it has backups of this generation, or is at rest in a stack that has worked.
	wasReady := func(task *api.Task) bool {
		s := task.Status
		return s.GetReadySince() != nil || s.GetState() == api.TaskState_TASK_STATE_RUNNING ||
			s.GetState() == api.TaskState_TASK_STATE_COMPLETE
	}
	if slices.ContainsFunc(tasks, wasReady) || len(t.usable) > 0 && t.usable[0].Generation == t.row.Generation ||
		stack.StableRelease > 0 && !slices.ContainsFunc(tasks, state.Live) {
		return nil
	}
	return &obstacle{why: phrase.NeverReady, advice: inspect}
}

// tasks returns the tasks that use the row, or have used it.
func (t *track) tasks(v state.View) (all []*api.Task) {
	for _, slot := range t.row.Slots {
		all = append(all, filter(v.TasksIn(slot), func(task *api.Task) bool {
			return task.NodeId == t.row.NodeId && task.Generations[t.id] == t.row.Generation
		})...)
	}
	return all
}
