package state

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state/rows"
)

// The subject of a backup or a run is what it backs up: a volume, given by its id, or the state of the cluster.
//
// A backup is a finished snapshot on a target. A run is one piece of work, such as making, verifying or restoring a
// backup. Package engine/backup decides on both, and this file stores its decisions.

// BackupTarget returns a target by its name, or nil.
func (v View) BackupTarget(name string) *api.BackupTarget {
	return get[*api.BackupTarget](v, backupTargetTable, name)
}

// BackupTargets returns all targets, by name.
func (v View) BackupTargets() []*api.BackupTarget {
	return list[*api.BackupTarget](v, backupTargetTable, "")
}

// Backup returns a backup of a subject by its full id, or nil.
func (v View) Backup(subject, id string) *api.Backup {
	return get[*api.Backup](v, backupTable, api.BackupKey(subject, id))
}

// Backups returns all backups, by subject and id. Like the list below, it includes those that have expired.
func (v View) Backups() []*api.Backup { return list[*api.Backup](v, backupTable, "") }

// BackupsOf returns the backups of a subject, newest first.
func (v View) BackupsOf(subject string) []*api.Backup {
	return slices.SortedStableFunc(
		slices.Values(list[*api.Backup](v, backupTable, api.BackupKey(subject, ""))),
		func(a, b *api.Backup) int { return b.TakenAt.AsTime().Compare(a.TakenAt.AsTime()) })
}

// HasBackupsOnTarget reports whether a subject has backups on a target that haven't expired.
func (v View) HasBackupsOnTarget(subject, target string) bool {
	return slices.ContainsFunc(list[*api.Backup](v, backupTable, api.BackupKey(subject, "")),
		func(b *api.Backup) bool { return b.Target == target && b.ExpiredAt == nil })
}

// HasBackup reports whether a volume has a backup that can be restored, on any target.
func (v View) HasBackup(id string) bool {
	return slices.ContainsFunc(list[*api.Backup](v, backupTable, api.BackupKey(id, "")), func(b *api.Backup) bool {
		return b.ExpiredAt == nil
	})
}

// BackupRun returns a run of a subject, or nil.
func (v View) BackupRun(subject, id string) *api.BackupRun {
	return get[*api.BackupRun](v, backupRunTable, api.BackupKey(subject, id))
}

// BackupRuns returns all runs, by subject and id.
func (v View) BackupRuns() []*api.BackupRun { return list[*api.BackupRun](v, backupRunTable, "") }

// BackupRunsOf returns the runs of a subject, newest first.
func (v View) BackupRunsOf(subject string) []*api.BackupRun {
	return slices.SortedStableFunc(
		slices.Values(list[*api.BackupRun](v, backupRunTable, api.BackupKey(subject, ""))),
		func(a, b *api.BackupRun) int { return b.CreatedAt.AsTime().Compare(a.CreatedAt.AsTime()) })
}

// BackupSubjects returns the subjects with that prefix that have backups or runs, sorted.
func (v View) BackupSubjects(prefix string) (all []string) {
	for _, table := range []*rows.Table{backupTable, backupRunTable} {
		for row := range v.db.Prefix(table, prefix) {
			subject := row.(interface{ GetSubject() string }).GetSubject()
			if len(all) == 0 || all[len(all)-1] != subject { // a subject's rows are adjacent in each table
				all = append(all, subject)
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all) // both tables may have a subject
}

// OpenBackupRuns returns the runs in progress.
func (v View) OpenBackupRuns() []*api.BackupRun {
	return find[*api.BackupRun](v, openBackupRuns, marked)
}

// BackupRunsAt returns the runs in progress on a node, without the restores that still wait for their capture.
func (v View) BackupRunsAt(node string) []*api.BackupRun {
	return find[*api.BackupRun](v, backupRunsByNode, node)
}

// ReleaseInForce returns the release whose settings for volumes and backups apply to a stack. That is the newest
// release or, if that was rolled back, the stable one if there is any. It returns nil for a stack that is gone or being
// removed.
func (v View) ReleaseInForce(name string) *api.Release {
	stack := v.Stack(name)
	if stack == nil || stack.Removed {
		return nil
	}
	r := v.Release(name, stack.Release)
	if r.GetOutcome() == api.OutcomeRolledBack {
		return cmp.Or(v.Release(name, stack.StableRelease), r)
	}
	return r
}

func nodeOfOpenRun(r *api.BackupRun) []string {
	if !r.Open() || r.NodeId == "" || r.Step == api.BackupCapture {
		return nil
	}
	return []string{r.NodeId}
}

func (w *writer) putBackupTarget(t *api.BackupTarget) error {
	if t.GetName() == "" || t.Url == "" || len(t.Sealed) == 0 {
		return refuse(Invalid, "a backup target needs a name, a URL and a key")
	}
	t = proto.CloneOf(t)
	t.CreatedAt, t.UpdatedAt = w.now, w.now
	t.ReadOnly = w.IsRehearsal() // this cluster is a test of a restore, and the real one may be using the target
	if old := w.BackupTarget(t.Name); old != nil {
		t.CreatedAt, t.CreatedBy = old.CreatedAt, old.CreatedBy
	}
	w.put(backupTargetTable, t)
	return nil
}

// removeBackupTarget deletes a target with the rows of its runs and backups. The data on the target stays.
func (w *writer) removeBackupTarget(name string) error {
	t := w.BackupTarget(name)
	if t == nil {
		return refuse(NotFound, "there is no backup target %q; `orch backup target ls` lists them", name)
	}
	if err := w.checkTargetUndeclared(name); err != nil {
		return err
	}
	for _, run := range w.BackupRuns() {
		if run.Target != name {
			continue
		}
		// An operation on volumes waits for this run, and may have stopped tasks for it. Other runs are just dropped.
		if run.Open() && run.Operation != "" {
			return refuse(InUse, "a %s of %q is using target %q; try again when it has ended",
				run.Kind, run.Subject, name)
		}
		w.delete(backupRunTable, run)
	}
	for _, b := range w.Backups() {
		if b.Target == name {
			w.deleteBackup(b)
		}
	}
	w.delete(backupTargetTable, t)
	return nil
}

// checkTargetUndeclared returns a refusal if a playbook names a target for the backups of a volume.
func (w *writer) checkTargetUndeclared(name string) error {
	for _, stack := range w.Stacks() {
		if stack.Removed {
			continue
		}
		// The stable release is in force again if the newest one is rolled back.
		inForce := w.ReleaseInForce(stack.Name)
		stable := w.Release(stack.Name, stack.StableRelease)
		for _, volume := range slices.Concat(inForce.GetSpec().GetVolumes(), stable.GetSpec().GetVolumes()) {
			if volume.GetBackup().GetTarget() == name && !volume.Backup.Automatic {
				return refuse(InUse, "volume %q is backed up to %q: change its playbook first",
					api.VolumeID(stack.Name, volume.Name), name)
			}
		}
	}
	return nil
}

// deleteBackup deletes a row and, if it is the last one of a stack that is gone, the secrets that were kept for it. A
// backup of the cluster's state has the stack "", whose secrets are never pruned here.
func (w *writer) deleteBackup(b *api.Backup) {
	w.delete(backupTable, b)
	if stack := api.StackOfSubject(b.Subject); w.Stack(stack) == nil && !w.hasVolumesOrBackups(stack) {
		w.pruneSecretsAndAliases(stack)
	}
}

// changeBackups deletes and stores backups and runs, each by compare-and-set.
func (w *writer) changeBackups(c *api.ChangeBackups) error {
	if c.GetVolumes() != nil { // a run and its operation on volumes change in the same entry
		if err := w.changeVolumes(c.Volumes); err != nil {
			return err
		}
	}
	for _, b := range c.GetDelete() {
		old := w.Backup(b.GetSubject(), b.GetId())
		if old == nil || old.Epoch != b.Epoch {
			return refuseStaleBackups(b.GetSubject())
		}
		w.deleteBackup(old)
	}
	for _, run := range c.GetDeleteRuns() {
		old := w.BackupRun(run.GetSubject(), run.GetId())
		if old == nil || old.Epoch != run.Epoch {
			return refuseStaleBackups(run.GetSubject())
		}
		w.delete(backupRunTable, old)
	}
	for _, b := range c.GetPut() {
		if err := w.putBackup(b); err != nil {
			return err
		}
	}
	for _, run := range c.GetPutRuns() {
		if err := w.putBackupRun(run); err != nil {
			return err
		}
	}
	return nil
}

func (w *writer) putBackup(b *api.Backup) error {
	if b.GetSubject() == "" || b.Id == "" {
		return refuse(Invalid, "a backup needs a subject and an id")
	}
	if w.Backup(b.Subject, b.Id).GetEpoch() != b.Epoch || w.BackupTarget(b.Target) == nil {
		return refuseStaleBackups(b.Subject)
	}
	if b.OrphanedAt != nil && w.Stack(api.StackOfSubject(b.Subject)) != nil {
		return refuseStaleBackups(b.Subject) // the leader found the stack gone, but it has been deployed again
	}
	b = proto.CloneOf(b)
	b.Epoch = w.index
	w.put(backupTable, b)
	return nil
}

func (w *writer) putBackupRun(run *api.BackupRun) error {
	if run.GetSubject() == "" || run.Id == "" {
		return refuse(Invalid, "a run needs a subject and an id")
	}
	old := w.BackupRun(run.Subject, run.Id)
	if old.GetEpoch() != run.Epoch {
		return refuseStaleBackups(run.Subject)
	}
	needsTarget := run.Kind != api.RunSnapshot // a volume snapshot stays on its node
	if needsTarget && w.BackupTarget(run.Target) == nil {
		return refuseStaleBackups(run.Subject)
	}
	run = proto.CloneOf(run)
	run.Epoch = w.index
	if run.CreatedAt == nil {
		run.CreatedAt = w.now
	}
	if old.GetVolumeKey() == "" { // decided once, when the run gets its volume; false for a run without one
		run.Disposable = w.isDisposableRun(run) // a preview's backups expire once it is gone
	}
	w.put(backupRunTable, run)
	w.noteFinalStep(run) // only matters if the run fills a volume snapshot
	return nil
}

func refuseStaleBackups(subject string) error {
	return refuse(Stale, "the backups of %q have changed meanwhile", subject)
}
