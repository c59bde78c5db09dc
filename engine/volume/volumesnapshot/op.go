package volumesnapshot

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Which volumes a rollout takes snapshots of, and in which of two ways:
//
//   - Normally, the snapshot is completed while the old task is still in service. It lacks what clients write
//     afterward, so only an operator may go back to it.
//   - With stop-first, its last pass runs between the stop of the old task and the start of the new one. It lacks
//     nothing, so if the new task fails before it has served, the rollback can take the data back by itself.

// Op returns the op with which a rollout that has just begun takes its snapshots, or nil if it needs none. If the op
// has the order stop-first, it ends before their last pass, which follows the stop of the old task. That is only
// possible if onlyReplacesSlots is set: the strategy is known to do nothing but replace slots in the policy's order.
func Op(v state.View, r *api.Rollout, onlyReplacesSlots bool) *api.Op {
	rows := rowsToSnapshot(v, r)
	if len(rows) == 0 {
		return nil
	}
	var names []string
	for _, row := range rows {
		names = append(names, row.Name())
	}
	// Engine marks an op that the engine adds, and not the strategy.
	op := &api.Op{Kind: api.OpSnapshot, Text: strings.Join(slices.Compact(names), ", "), Engine: true}
	if onlyReplacesSlots && canFinishAfterStop(v, r, rows) {
		op.Order = api.OrderStopFirst
	}
	return op
}

// opIndex is the place of a rollout's snapshot op in its journal, right after the op with which the rollout begins.
const opIndex = 1

// isBeforeSnapshotOp reports whether a rollout has yet to reach the place of its snapshot op.
func isBeforeSnapshotOp(r *api.Rollout) bool { return len(r.GetJournal()) <= opIndex }

// snapshotOpOf returns the op with which a rollout takes its snapshots, or nil.
func snapshotOpOf(r *api.Rollout) *api.Op {
	if isBeforeSnapshotOp(r) || r.Journal[opIndex].Kind != api.OpSnapshot {
		return nil
	}
	return r.Journal[opIndex]
}

// rowsToSnapshot returns the live rows that a rollout takes snapshots of.
func rowsToSnapshot(v state.View, r *api.Rollout) (rows []*api.Volume) {
	names := r.GetPolicy().GetSnapshot()
	if len(names) == 0 {
		return nil
	}
	stack, _ := spec.SplitServiceID(r.ServiceId)
	release := v.Release(stack, r.Release)
	// An operator's rollback takes no new snapshots. But the rollback of one service takes over the open rollouts of
	// the others. If such a rollout has its snapshot op already, it has to finish, or its new version would start
	// without a snapshot.
	if IsRollback(release) && snapshotOpOf(r) == nil {
		return nil
	}
	for _, row := range v.VolumesOf(stack) {
		if row.InTrash() || row.Kind != api.VolumeManaged || !state.IsNamed(row, names) {
			continue
		}
		if v.HistoryIn(row.Id) != nil {
			continue // going back would drop what it has recorded since
		}
		if !row.Exists || len(row.Slots) == 0 {
			continue // it has no data, or no task would change it
		}
		isByDefault := !state.IsNamed(row, r.To.GetUpdate().GetSnapshot())
		if isByDefault && r.To.GetMode() == api.ModeGlobal && v.Node(row.NodeId).GetStatus() != api.NodeUp {
			continue // the rollout goes on without that node
		}
		// The first release has no earlier one to go back to, so only data from before it is worth a snapshot, such as
		// an import. An adopted copy has older data than its row.
		hasOlderData := row.Adopted || row.CreatedAt.AsTime().Before(release.GetCreatedAt().AsTime())
		if r.Release == 1 && !hasOlderData {
			continue
		}
		rows = append(rows, row)
	}
	return rows
}

// IsRollback reports whether an operator has asked for a release as a rollback, of the stack (Repeats) or of single
// services (Origins). Its rollouts take no snapshots.
func IsRollback(r *api.Release) bool { return r.GetRepeats() > 0 || len(r.GetOrigins()) > 0 }

// canFinishAfterStop reports whether the snapshots of some rows can have their last pass between the stop of a
// rollout's old task and the start of its successor.
func canFinishAfterStop(v state.View, r *api.Rollout, rows []*api.Volume) bool {
	replacesTasks := r.From != nil && r.FromVersion != r.ToVersion
	if !replacesTasks || r.Policy.Order != api.OrderStopFirst {
		return false // there is no such moment
	}
	if len(r.Policy.Before) > 0 || len(jobsYetToRun(v, r)) > 0 {
		return false // `before` hooks and these jobs run before the stop, and may migrate the data
	}
	for _, row := range rows {
		if !isOnlyWriter(v, r, row) || hasSeveralReplicas(v, r, row) {
			return false
		}
	}
	return true
}

// hasSeveralReplicas reports whether replicas of a rollout's service share a row. They take turns, so it is never at
// rest.
func hasSeveralReplicas(v state.View, r *api.Rollout, row *api.Volume) bool {
	replicas := 0
	for _, id := range row.Slots {
		if slot := v.Slot(id); state.IsRegular(slot) && slot.ServiceId == r.ServiceId {
			replicas++
		}
	}
	return replicas > 1
}

// isOnlyWriter reports whether a rollout's service writes to a row, and nothing does once its old tasks have stopped. A
// service may ask for the snapshot of a volume that it doesn't mount, but HoldsTask wouldn't make its new task wait for
// a last pass. A service that only reads the volume is treated the same way.
func isOnlyWriter(v state.View, r *api.Rollout, row *api.Volume) bool {
	svc := v.Service(r.ServiceId)
	if !v.MayWrite(svc, r.ToVersion, row) {
		return false
	}
	for _, other := range v.ServicesOf(svc.Stack) {
		if other.Id != svc.Id && v.MayWrite(other, other.Version, row) {
			return false
		}
	}
	// Tasks of earlier versions and of other stacks may write to it, too.
	for _, t := range v.TasksOn(row.NodeId) {
		willBeStopped := t.ServiceId == svc.Id && t.Version != r.ToVersion
		if !willBeStopped && state.MayRun(t) && v.Writes(t, row) {
			return false
		}
	}
	return true
}

// JobsBefore returns the names of the jobs that a service depends on, also through other services, and that run once
// for each version.
func JobsBefore(stack *api.StackSpec, svc *api.ServiceSpec) (names []string) {
	seen := map[string]bool{}
	queue := spec.Needs(svc)
	for len(queue) > 0 {
		dependency := spec.Find(stack.GetServices(), queue[0])
		queue = queue[1:]
		if dependency == nil || seen[dependency.Name] {
			continue
		}
		seen[dependency.Name] = true
		queue = append(queue, spec.Needs(dependency)...)
		if runsOnce(dependency) {
			names = append(names, dependency.Name)
		}
	}
	return names
}

// runsOnce reports whether a service is a job that runs once for each version, as a migration does.
func runsOnce(s *api.ServiceSpec) bool {
	return s.GetMode() == api.ModeJob && !s.Job.GetOnDemand() && s.Job.GetSchedule() == ""
}

// prerequisiteJobs returns the JobsBefore a rollout's service that have their spec from the rollout's release. That
// includes jobs which the release leaves unchanged.
func prerequisiteJobs(v state.View, r *api.Rollout) (jobs []*api.Service) {
	stack, _ := spec.SplitServiceID(r.ServiceId)
	for _, name := range JobsBefore(v.Release(stack, r.Release).GetSpec(), r.To) {
		if job := v.Service(spec.ServiceID(stack, name)); job.GetRelease() == r.Release {
			jobs = append(jobs, job)
		}
	}
	return jobs
}

// jobsYetToRun returns the prerequisiteJobs that have yet to run.
func jobsYetToRun(v state.View, r *api.Rollout) []*api.Service {
	return slices.DeleteFunc(prerequisiteJobs(v, r), hasRun)
}

// hasRun reports whether the run for a job's present version has begun.
func hasRun(job *api.Service) bool { return state.DeclaredRun(job).GetVersion() == job.Version }
