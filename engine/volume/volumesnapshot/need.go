package volumesnapshot

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Op returns the op with which a rollout that has just begun takes its snapshots, or nil if it needs none. With the
// order stop-first, the op ends before their last pass, which follows the stop of the old task. That takes a
// strategy which is known to do nothing but replace slots in the policy's order, as isPlain says.
func Op(v state.View, r *api.Rollout, isPlain bool) *api.Op {
	rows := sources(v, r)
	if len(rows) == 0 {
		return nil
	}
	var names []string
	for _, row := range rows {
		names = append(names, row.Name())
	}
	op := &api.Op{Kind: api.OpSnapshot, Text: strings.Join(slices.Compact(names), ", "), Engine: true}
	if isPlain && stopsFirst(v, r, rows) {
		op.Order = api.OrderStopFirst
	}
	return op
}

// opOf returns the op with which a rollout takes its snapshots, or nil. It always follows the first one.
func opOf(r *api.Rollout) *api.Op {
	if j := r.GetJournal(); len(j) > 1 && j[1].Kind == api.OpSnapshot {
		return j[1]
	}
	return nil
}

// sources returns the rows that a rollout takes snapshots of.
func sources(v state.View, r *api.Rollout) (rows []*api.Volume) {
	names := r.GetPolicy().GetSnapshot()
	if len(names) == 0 {
		return nil
	}
	stack, _ := spec.SplitServiceID(r.ServiceId)
	rel := v.Release(stack, r.Release)
	if opOf(r) == nil && IsRollback(rel) {
		return nil
	}
	for _, row := range v.VolumesOf(stack) {
		isNew := r.Release == 1 && !row.Adopted && !row.CreatedAt.AsTime().Before(rel.GetCreatedAt().AsTime())
		if !row.InTrash() && row.Kind == api.VolumeManaged && row.Exists && !isNew && state.IsNamed(row, names) &&
			len(row.Slots) > 0 {
			rows = append(rows, row)
		}
	}
	return rows
}

// IsRollback reports whether an operator has asked for a release as a rollback. Its rollouts take no snapshots.
func IsRollback(r *api.Release) bool { return r.GetRepeats() > 0 || len(r.GetOrigins()) > 0 }

// stopsFirst reports whether nothing writes to some rows between the stop of a rollout's old task and the start of its
// successor, and nothing of the release before that.
func stopsFirst(v state.View, r *api.Rollout, rows []*api.Volume) bool {
	p, svc := r.Policy, v.Service(r.ServiceId)
	if r.From == nil || r.FromVersion == r.ToVersion || len(p.Before) > 0 || p.Order != api.OrderStopFirst ||
		len(dueJobs(v, r)) > 0 {
		return false
	}
	return !slices.ContainsFunc(rows, func(row *api.Volume) bool {
		isOther := func(o *api.Service) bool { return o.Id != svc.Id && v.MayWrite(o, o.Version, row) }
		isReplaced := func(t *api.Task) bool { return t.ServiceId == svc.Id && t.Version != r.ToVersion }
		return !v.MayWrite(svc, r.ToVersion, row) || slices.ContainsFunc(v.ServicesOf(svc.Stack), isOther) ||
			slices.ContainsFunc(v.TasksOn(row.NodeId), func(t *api.Task) bool {
				return state.MayRun(t) && v.Writes(t, row) && !isReplaced(t)
			})
	})
}

// neededJobs returns the JobsBefore a rollout's service that belong to its release.
func neededJobs(v state.View, r *api.Rollout) (jobs []*api.Service) {
	stack, _ := spec.SplitServiceID(r.ServiceId)
	for _, name := range JobsBefore(v.Release(stack, r.Release).GetSpec(), r.To) {
		if job := v.Service(spec.ServiceID(stack, name)); job.GetRelease() == r.Release {
			jobs = append(jobs, job)
		}
	}
	return jobs
}

// JobsBefore returns the names of the jobs that a service depends on, also through other services, and that run once
// for each version.
func JobsBefore(stack *api.StackSpec, svc *api.ServiceSpec) (names []string) {
	seen := map[string]bool{}
	for next := spec.Needs(svc); len(next) > 0; next = next[1:] {
		s := spec.Find(stack.GetServices(), next[0])
		if s == nil || seen[s.Name] {
			continue
		}
		seen[s.Name], next = true, append(next, spec.Needs(s)...)
		if runsOnce(s) {
			names = append(names, s.Name)
		}
	}
	return names
}

func runsOnce(s *api.ServiceSpec) bool {
	return s.GetMode() == api.ModeJob && !s.Job.GetOnDemand() && s.Job.GetSchedule() == ""
}

// dueJobs returns the neededJobs that have yet to run.
func dueJobs(v state.View, r *api.Rollout) []*api.Service {
	return slices.DeleteFunc(neededJobs(v, r), func(job *api.Service) bool {
		return state.DeclaredRun(job).GetVersion() == job.Version
	})
}

// need is a rollout's request for its snapshots.
type need struct {
	rollout *api.Rollout
	rows    []*api.Volume
	since   *timestamppb.Timestamp // runs that had failed before don't count
	stops   bool                   // the last pass follows the stop of the old task
}

// needOf returns what a rollout needs now. It has no rows if that is nothing.
func needOf(v state.View, r *api.Rollout) need {
	if len(r.GetPolicy().GetSnapshot()) == 0 || r.Phase != api.PhaseForward || r.Outcome != "" && !state.Halted(r) {
		return need{}
	}
	stack, _ := spec.SplitServiceID(r.ServiceId)
	rel := v.Release(stack, r.Release)
	hasTurn := func(job *api.Service) bool {
		step := state.Step(rel, job.Name)
		return step == nil || step.State == api.StepBegun
	}
	switch op := opOf(r); {
	case op.GetOrder() == api.OrderStopFirst && (op.Ok || op.EndedAt == nil):
		tooLate := func(row *api.Volume) bool { return hasStartedOn(v, r, row) }
		return need{r, slices.DeleteFunc(sources(v, r), tooLate), op.BegunAt, true}
	case op != nil && op.EndedAt == nil:
		return need{r, sources(v, r), op.BegunAt, false}
	case len(r.Journal) <= 1 && slices.ContainsFunc(dueJobs(v, r), hasTurn):
		return need{r, sources(v, r), r.CreatedAt, false}
	}
	return need{}
}

// hasStartedOn reports whether a rollout has let one of its tasks start on a row.
func hasStartedOn(v state.View, r *api.Rollout, row *api.Volume) bool {
	return slices.ContainsFunc(row.Slots, func(slot string) bool {
		return slices.ContainsFunc(v.TasksIn(slot), func(t *api.Task) bool {
			its := t.RolloutId == r.Id || strings.HasPrefix(t.RolloutId, r.Id+"/")
			return its && t.Version == r.ToVersion && t.NodeId != "" && !t.Hold
		})
	})
}

// of returns a rollout's snapshot of a row, which may be incomplete, or nil. The rollouts of a release share theirs.
func of(v state.View, r *api.Rollout, row *api.Volume) *api.Volume {
	for _, c := range v.VolumeSnapshotsOf(row.Stack()) {
		s := c.Trash.Snapshot
		// Numbers of releases and rollouts are used again after a removal.
		its := (s.Release == r.Release || s.Rollout == r.Id) && !c.CreatedAt.AsTime().Before(r.CreatedAt.AsTime())
		if its && s.OfKey == row.Key() && c.NodeId == row.NodeId {
			return c
		}
	}
	return nil
}

func isComplete(snap *api.Volume) bool { return state.VolumeSnapshotOf(snap).GetTakenAt() != nil }

// failure returns why a need for a row's snapshot can't be met, or nil.
func (n need) failure(v state.View, row *api.Volume) *api.Phrase {
	snap := of(v, n.rollout, row)
	if isComplete(snap) {
		return nil
	}
	for _, run := range v.BackupRunsOf(row.Id) {
		why := phrase.ReasonOf(run)
		if run.Kind == api.RunSnapshot && run.VolumeKey == row.Key() && !run.Open() &&
			run.Outcome != api.OutcomeSucceeded && !phrase.Same(why, phrase.SnapshotNeedless) &&
			!run.EndedAt.AsTime().Before(n.since.AsTime()) {
			return phrase.SnapshotFailed(row.Id, why)
		}
	}
	switch node := v.Node(row.NodeId); {
	case snap != nil:
	case node.GetStatus() != api.NodeUp:
		return phrase.SnapshotFailed(row.Id, phrase.SnapshotNoNode(row.NodeName))
	case !state.KnowsRows(node):
		return phrase.SnapshotFailed(row.Id, phrase.SnapshotOldAgent(row.NodeName))
	case row.Missing || row.Outdated || row.Unowned:
		return phrase.SnapshotFailed(row.Id, phrase.SnapshotNoData(row.NodeName))
	}
	return nil
}

// Failure returns why a rollout can't have a snapshot that it needs now, or nil.
func Failure(v state.View, r *api.Rollout) *api.Phrase {
	n := needOf(v, r)
	for _, row := range n.rows {
		if why := n.failure(v, row); why != nil {
			return why
		}
	}
	return nil
}

// Pending returns what the open op of a rollout that takes snapshots waits for, or nil if it is done.
func Pending(v state.View, r *api.Rollout) *api.Phrase {
	n := needOf(v, r)
	for _, row := range n.rows {
		snap := of(v, r, row)
		s := state.VolumeSnapshotOf(snap)
		step := v.BackupRun(row.Id, s.GetRun()).GetStep()
		isCopied := n.stops && s.GetRollout() == r.Id && (step == api.BackupStop || step == api.BackupLastPass)
		if !isComplete(snap) && !isCopied {
			return phrase.AwaitsSnapshot(row.Id)
		}
	}
	return nil
}
