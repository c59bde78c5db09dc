package backup

import (
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/volume/operation"
)

// What operators ask for by the name of a stack.

// findStack returns the tracks that a stack declares, databases first. A global service's copy on a node that was
// removed isn't part of the stack any more.
func findStack(v state.View, name string) ([]*track, error) {
	isOfRemovedNode := func(t *track) bool { return t.row.GetPerNode() && v.Node(t.row.NodeId) == nil }
	tracks := slices.DeleteFunc(declaredByRank(subjectsOf(v, name)), isOfRemovedNode)
	if len(tracks) > 0 {
		return tracks, nil
	}
	if r := v.ReleaseInForce(name); r != nil {
		advice := howToGetBackups(v, r.Spec, r.Spec.GetVolumes()...)
		return nil, refuse(state.NotFound, "stack %q has no volume with backups; %s", name, advice)
	}
	return nil, refuse(state.NotFound, "stack %q isn't deployed; a volume is written as STACK/VOLUME, and "+
		"`orch backup ls` lists those with backups", name)
}

// requestStack is Request for all volumes of a stack, in the order of their backups.
func requestStack(
	v state.View, r *api.RunBackupRequest, by string, now time.Time,
) (*api.RunBackupResponse, *api.ChangeBackups, error) {
	tracks, err := findStack(v, r.Subject)
	if err != nil {
		return nil, nil, err
	}
	if r.Node != "" || r.Target != "" {
		return nil, nil, refuse(state.Invalid, "a stack is backed up as a whole: leave out --node and --target")
	}
	// A volume that no task has used yet doesn't hold up the others. If none has data, all stay in the list, so that
	// the operator learns of their obstacle.
	var withoutData []string
	if slices.ContainsFunc(tracks, (*track).hasData) {
		for _, t := range tracks {
			if !t.hasData() {
				withoutData = append(withoutData, t.id)
			}
		}
		tracks = filter(tracks, (*track).hasData)
	}
	tracks, skipped, err := tracksToBackUp(v, r, tracks)
	if err != nil {
		return nil, nil, err
	}
	out := &api.RunBackupResponse{Skipped: skipped, WithoutData: withoutData}
	var queued []*api.BackupRun
	for _, t := range tracks {
		run := t.newBackup(v, now)
		run.By = by
		markAsStackRequest(run)

		// A repeated command reuses the runs of the first one. But if the database has just got a new run, a run of the
		// files that has already started would be older than the database's backup. The files then need a new run too.
		open := first(t.openRuns, func(other *api.BackupRun) bool {
			isTooEarly := len(queued) > 0 && !IsQueued(other)
			isAlone := !isInSet(other) // it was requested for this volume only, and would leave the set incomplete
			return isSameRequest(other, run) && !isAlone && !isTooEarly
		})
		if open != nil {
			out.Runs = append(out.Runs, open)
			continue
		}
		out.Runs = append(out.Runs, run)
		queued = append(queued, run)
	}
	if len(queued) == 0 {
		return out, nil, nil
	}
	return out, &api.ChangeBackups{PutRuns: queued}, nil
}

// restoreStack is Restore for all volumes of a stack, which get matching backups in one operation.
func restoreStack(
	v state.View, r *api.RestoreVolumeRequest, found Findings, id, by string, now time.Time,
) (*Restoration, error) {
	namesSource := r.Backup != "" || r.From != ""
	namesDestination := r.As != "" || r.Node != ""
	if r.Recover || namesSource || namesDestination {
		return nil, refuse(state.Invalid, "a stack is restored where it is, and only takes --at; for anything else, "+
			"name a volume as STACK/VOLUME")
	}
	tracks, err := findStack(v, r.Volume)
	if err != nil {
		return nil, err
	}
	var all parts
	for _, t := range withoutHistories(v, tracks) {
		p := &part{track: t, candidates: t.allowedBackups(v, r)}
		if isPointInTime(r) {
			p.useHistory(v, r, found, now)
		} else {
			p.noteUnusedHistory(v, r)
		}
		all = append(all, p)
	}
	all.matchToTime(v, r)
	all.match(r)
	started, err := all.startOrResume(v, r, id, by, now)
	if err != nil {
		return nil, err
	}
	warnings := slices.Concat(
		all.warnings(v, started.Rows, r, now),
		all.leftOutWarnings(v, r.Volume, started.Operation),
		all.unpausedWarnings(started.Operation),
	)
	return describePlan(v, r, started, warnings, now)
}

// startOrResume returns the operation that restores the chosen backups of a stack, which may be in progress already.
func (all parts) startOrResume(
	v state.View, r *api.RestoreVolumeRequest, id, by string, now time.Time,
) (*operation.Started, error) {
	// A repeated command only follows that operation, and adds no volumes to it.
	if running := all.stackRestoreInProgress(v, r); running != nil {
		all.follow(running)
		return running, nil
	}
	var requests []operation.RestoreRequest
	for _, p := range all {
		if p.refusal != nil {
			return nil, p.refusal
		}
		if !p.keepsData() {
			requests = append(requests, operation.RestoreRequest{
				ID: id, By: by, Volume: p.id, Row: p.row, Content: p.content(),
			})
		}
	}
	switch {
	case len(requests) > 0:
		started, err := operation.RestoreStack(v, requests, now)
		return started, all.explainAbsence(v, err)
	case r.At != nil && len(all) > 0:
		return nil, refuse(state.NotFound, "stack %q has no backup from %s or earlier; `orch backup ls %s` lists "+
			"one volume's backups", r.Volume, r.At.AsTime().Format(time.RFC3339), all[0].id)
	}
	return nil, refuseNoBackup(r.Volume)
}

// stackRestoreInProgress returns the operation that already does what a request for a stack asks for, or nil.
func (all parts) stackRestoreInProgress(v state.View, r *api.RestoreVolumeRequest) *operation.Started {
	busy := filter(all, func(p *part) bool { return p.row.Busy() && p.row.Operation.OfStack })
	// Files get the same backup for many times, so only a database with a history shows whether the time is the same.
	databases := filter(busy, func(p *part) bool {
		return p.isReplayed() || p.fallsBackToDump || p.row.Operation.Replay != nil
	})
	if len(databases) > 0 {
		busy = databases
	}
	for _, p := range busy {
		if restoresSameData(p.row.Operation, p.content(), r) {
			return resumed(v, p.row.Operation)
		}
	}
	return nil
}

// unpausedWarnings warns if a restore to a time replays no history after all, as only a replay pauses its stack.
func (all parts) unpausedWarnings(op *api.VolumeOperation) []string {
	hasFallenBack := slices.ContainsFunc(all, func(p *part) bool { return p.fallsBackToDump })
	if !hasFallenBack || len(op.Pauses) > 0 || op.StackStopped {
		return nil
	}
	return []string{"without a replay, the stack isn't paused: only the services that mount these volumes stop for " +
		"the switch, while the others and all jobs keep running"}
}

// leftOutWarnings names the volumes in use that the restore of their stack leaves out. Replicas aren't named, as only
// the first one is meant to have backups.
func (all parts) leftOutWarnings(v state.View, stack string, op *api.VolumeOperation) (texts []string) {
	for _, row := range v.VolumesOf(stack) {
		p := all.of(row)
		isExplained := p != nil && p.isExplained
		if isExplained || v.HistoryIn(row.Id) != nil {
			continue
		}
		isInUse := !row.InTrash() && row.Exists && len(v.VolumeUsers(row)) > 0
		if isInUse && !v.IsReplicaVolume(row) && !slices.Contains(op.Rows, row.Key()) {
			texts = append(texts, fmt.Sprintf("%s has no backup to restore, so it keeps its present data", row.Id))
		}
	}
	return slices.Compact(texts) // the copies of a volume have the same text
}
