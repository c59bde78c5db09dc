package operation

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state"
	"orch/engine/volume"
)

// The reasons to refuse an operation that several kinds have in common.

// checkRecorded refuses operations in a cluster whose volumes have no rows yet.
func checkRecorded(v state.View, verb, id string) error {
	if v.Cluster().GetVolumesRecorded() {
		return nil
	}
	return refuse(state.InUse, "cannot %s volume %q until all engines run this version of orch: upgrade them; "+
		"`orch node ls` shows their versions", verb, id)
}

// checkAgent returns why a node can't take part in an operation, or nil.
func checkAgent(n *api.Node) error {
	switch {
	case n.Status != api.NodeUp:
		return fmt.Errorf("node %q is down", n.Name)
	case !state.KnowsRows(n):
		return fmt.Errorf("node %q runs an older orch, which can't copy volumes: upgrade it", n.Name)
	}
	return nil
}

// checkIdle returns which other operation a group takes part in, or nil.
func checkIdle(v state.View, g group) error {
	rows := slices.Clone(g.rows)
	for _, slot := range g.slots() {
		rows = append(rows, v.LastOperationRow(slot)) // a slot may take part through another of its volumes; may be nil
	}
	for _, row := range rows {
		if !row.Busy() {
			continue
		}
		kind := volumeop.Of(row.Operation)
		isBackup := kind.Routine
		switch {
		case isBackup && row.Operation.Committed():
			return fmt.Errorf("the tasks of %q are starting again after a backup; try again when they are ready",
				row.Id)
		case isBackup:
			return fmt.Errorf("a backup of %q is in progress; wait for it, or run `%s`",
				row.Id, volumeop.CancelCommand(row))
		case row.Operation.Committed():
			return fmt.Errorf("the %s of %q is still monitoring its tasks; try again when it has ended",
				kind.Noun, row.Id)
		default:
			err := fmt.Errorf("the %s of %q to node %q is in progress; wait for it, or run `%s`",
				kind.Noun, row.Id, v.Node(row.Operation.Target).GetName(), volumeop.CancelCommand(row))
			return volume.AwaitsOperation.Refuse(row, err)
		}
	}
	return nil
}

// checkNoRelease returns why it is unclear which tasks a group should have after an operation, or nil.
func checkNoRelease(v state.View, g group) error {
	stack := g.rows[0].Stack()
	if v.Stack(stack).GetRemoved() {
		return fmt.Errorf("stack %q is being removed; try again when it is gone", stack)
	}
	if v.Stack(stack).GetStopped() {
		return nil // its releases and rollouts replace no tasks
	}
	// A release only counts if the group has placed tasks. Otherwise it may be waiting for this very operation.
	placed := g.hasPlacedTasks(v)
	for _, r := range v.Releases(stack) {
		if placed && r.Outcome == "" && g.isAffectedBy(v, r) {
			return withWayPastRelease(v, stack,
				fmt.Errorf("release %d of stack %q is in progress; try again when it has ended", r.Number, stack))
		}
	}
	if err := checkNoHaltedRollout(v, g); err != nil {
		return withWayPastRelease(v, stack, err)
	}
	return nil
}

// withWayPastRelease adds to a refusal how to get past a release that doesn't end by itself. An abort only works for a
// rollout that can go back to another version, so it is no use in a first deployment or during a rollback.
func withWayPastRelease(v state.View, stack string, err error) error {
	for _, svc := range v.ServicesOf(stack) {
		if awaitsPromotion(v.Rollout(svc.RolloutId)) {
			return &volume.Refusal{Err: err, Situation: volume.AwaitsPromotion, Subject: svc.Id}
		}
	}
	for _, svc := range v.ServicesOf(stack) {
		r := v.Rollout(svc.RolloutId)
		canGoBack := r.GetPhase() == api.PhaseForward && r.From != nil && r.FromVersion != r.ToVersion
		if canGoBack && (r.Outcome == "" || state.Halted(r)) {
			return &volume.Refusal{Err: err, Situation: volume.AwaitsRollout, Subject: svc.Id}
		}
	}
	return fmt.Errorf("%w (if it is stuck, run `orch stack stop %s` first, and `orch stack start %[2]s` afterward)",
		err, stack)
}

// awaitsPromotion reports whether a rollout, which may be nil, only goes on once an operator promotes it.
func awaitsPromotion(r *api.Rollout) bool {
	if r == nil || r.Outcome != "" || len(r.Journal) == 0 {
		return false
	}
	op := r.Journal[len(r.Journal)-1]
	return op.Kind == api.OpWaitSignal && op.Text == api.SignalPromote && op.EndedAt == nil
}

// checkNoHaltedRollout returns which rollout of a group's services waits for an operator, or nil.
func checkNoHaltedRollout(v state.View, g group) error {
	for _, slot := range g.slots() {
		if svc := g.users[slot].svc; state.Halted(v.Rollout(svc.RolloutId)) {
			return fmt.Errorf("the rollout of %s waits for an operator; `orch rollout inspect %s` shows why",
				svc.Id, svc.Id)
		}
	}
	return nil
}

// checkRestic returns an error unless a node can read backups.
func checkRestic(n *api.Node) error {
	if n.Facts.GetRestic() == "" {
		return fmt.Errorf("node %q has no restic: install it there, or run `orch bootstrap --install-restic`",
			n.Name)
	}
	return nil
}

// checkFillable returns why a row can't get some content on any node, or nil.
func checkFillable(v state.View, row *api.Volume, c Content) error {
	switch {
	case v.Stack(row.Stack()).GetRemoved():
		return fmt.Errorf("stack %q is being removed; try again when it is gone", row.Stack())
	case row.Kind != api.VolumeManaged:
		return fmt.Errorf("%q is a folder or an external volume, which orch doesn't replace: fill a managed volume "+
			"with --as, and copy the files from there", row.Id)
	case row.Unowned:
		return fmt.Errorf("%q belongs to no cluster; run `orch volume adopt %[1]s` first", row.Id)
	case row.Outdated, v.DeclarationOf(row) == state.Unpinned:
		// These also prevent a move. With an outdated row, an operator first has to choose between the volume's copies.
		// The tasks of an unpinned volume ignore its rows, so they wouldn't switch to the restored generation.
		return fmt.Errorf("%q %s", row.Id, whyImmovable(v, row))
	case c.Replay != nil:
		return checkReplayable(v, row, c.Backup)
	case c.Backup.Spec.GetConsistency() == api.ConsistencyDump:
		return checkLoader(v, row, c.Backup)
	}
	return nil
}

// checkLoader returns an error unless a service can load a dump into a row.
func checkLoader(v state.View, row *api.Volume, b *api.Backup) error {
	// The run doesn't exist yet, so this asks about one like it.
	loader, err := v.LoaderOf(&api.BackupRun{
		Kind: api.RunRestore, Subject: b.Subject, Backup: b, VolumeKey: row.Key(), NodeName: row.NodeName,
	})
	if err != nil {
		return err
	}
	if runtime := loader.Service.Spec.Task.GetRuntime(); runtime != row.Runtime {
		return fmt.Errorf("backup %s is a dump, which service %s loads in runtime %s, but %q is in runtime %s",
			b.ShortID(), loader.Service.Id, runtime, row.Id, row.Runtime)
	}
	return nil
}
