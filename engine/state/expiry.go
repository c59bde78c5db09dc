package state

import (
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

// A stack with a ttl, also called a preview, is removed with its volumes when its deadline passes. So a stack or a
// volume that was ever meant to last must never get such a deadline.
//
// Disposable means that something goes with its stack. A disposable volume is put into the trash when the stack is
// deleted. A disposable backup starts a countdown then (OrphanedAt), and expires unless the stack is deployed again.

// CheckTTL returns a *Refusal if a spec would give a deadline to a stack, or to volumes, that have none.
func (v View) CheckTTL(s *api.StackSpec) error {
	if s.GetTtl() == nil {
		return nil
	}
	if st := v.Stack(s.Name); st != nil {
		if st.ExpiresAt != nil {
			return nil // it is a preview already
		}
		return refuse(Invalid, "stack %q has no ttl and can't get one, since it would be removed with its volumes: "+
			"leave ttl out, or give this stack another name", s.Name)
	}
	// The stack is new, but would take over the volumes that an earlier stack of this name has left.
	for _, row := range v.VolumesOf(s.Name) {
		if !isCreatedByOrch(row) || row.InTrash() || isDisposable(row) {
			continue
		}
		if row.Busy() {
			return refuse(Invalid, "stack %q can't have a ttl, since volume %q of an earlier stack would be removed "+
				"with it: give this stack another name, or remove the volume when its operation has ended, which "+
				"`orch volume ls` shows", s.Name, row.Id)
		}
		return refuse(Invalid, "stack %q can't have a ttl, since volume %q of an earlier stack would be removed "+
			"with it: give this stack another name, or run `orch volume rm %[2]s` first", s.Name, row.Id)
	}
	return nil
}

// renewTTL sets the deadline of a stack that gets a release.
func (w *writer) renewTTL(st *api.Stack, s *api.StackSpec) {
	st.ExpiresAt, st.Expired = nil, false
	if s.Ttl != nil {
		st.ExpiresAt = timestamppb.New(w.now.AsTime().Add(s.Ttl.AsDuration()))
	}
}

// WithRenewedTTLs returns a state like the view in which each stack has its whole ttl before it. It is for a restore: a
// release that the backup lacks may have renewed a deadline, and the time without a cluster doesn't count.
func (v View) WithRenewedTTLs(now time.Time) *State {
	txn := v.db.Begin()
	w := &writer{View: View{txn.DB, v.index}, txn: txn, now: timestamppb.New(now), set: CommandSet, strings: interner{}}
	for _, st := range v.Stacks() {
		if s := v.Release(st.Name, st.Release).GetSpec(); st.ExpiresAt != nil && !st.Removed && s.GetTtl() != nil {
			st = proto.CloneOf(st)
			w.renewTTL(st, s)
			w.put(stackTable, st)
		}
	}
	db, _ := txn.Commit()
	return &State{db: db, index: v.index}
}

// expireStack removes a stack whose deadline has passed.
func (w *writer) expireStack(e *api.ExpireStack) error {
	st := w.Stack(e.GetName())
	switch {
	case st == nil || st.Removed || st.Release != e.Release:
		return refuse(Stale, "stack %q has changed since release %d", e.GetName(), e.GetRelease())
	case !w.hasPassed(st.ExpiresAt):
		return refuse(Invalid, "stack %q has not expired", st.Name)
	}
	st = proto.CloneOf(st)
	st.Expired = true
	return w.changeStack(st, api.StackRemove)
}

// isCreatedByOrch reports whether orch has created a volume for its stack.
func isCreatedByOrch(row *api.Volume) bool {
	// The host had it without a cluster's labels, whether or not an operator has adopted it, or under a former name.
	existedBefore := row.Unowned || row.Adopted || row.Former != ""
	return row.Kind == api.VolumeManaged && !existedBefore
}

// trashPreviewVolumes puts the volumes that orch has created for a preview into the trash, whether the preview has
// expired or an operator has removed it. It does nothing for other stacks.
//
// It also marks the volumes as disposable, for two cases. A volume that is being moved goes to the trash when the move
// ends. And a volume that is undeleted doesn't make CheckTTL refuse the preview's next deployment.
func (w *writer) trashPreviewVolumes(st *api.Stack) {
	if st.ExpiresAt == nil {
		return
	}
	for _, old := range w.VolumesOf(st.Name) {
		if !isCreatedByOrch(old) || old.InTrash() {
			continue
		}
		w.updateVolume(old, func(row *api.Volume) {
			row.OnRemove = api.OnRemoveDelete
			if row.Exists && !row.Busy() { // a volume that was never created has no data for the trash
				row.Trash = NewTrash(phrase.TrashStackHadTTL, "", w.now.AsTime())
			}
		})
	}
}

// disposesBackups is the command set since which the backups of a stack with a ttl are disposable.
const disposesBackups = 12

// isDisposableRun reports whether a run that starts now backs up data that is to go with its stack.
func (w *writer) isDisposableRun(run *api.BackupRun) bool {
	if w.set < disposesBackups || run.Kind != api.RunBackup {
		return false
	}
	row := w.Volume(run.VolumeKey)
	return row != nil && isCreatedByOrch(row) && w.Stack(row.Stack()).GetExpiresAt() != nil
}

// cancelBackupExpiry stops the countdown of the disposable backups of a stack that gets a release. If the stack no
// longer has a ttl, they become permanent. The rows get new epochs, so an expiry that the leader has just planned is
// refused.
func (w *writer) cancelBackupExpiry(st *api.Stack) {
	prefix := api.VolumeID(st.Name, "")
	hasTTL := st.ExpiresAt != nil
	for _, b := range list[*api.Backup](w.View, backupTable, prefix) {
		if b.Disposable && (!hasTTL || b.OrphanedAt != nil) {
			b = proto.CloneOf(b)
			b.Disposable = hasTTL
			b.OrphanedAt = nil // the start of the countdown
			b.Epoch = w.index
			w.put(backupTable, b)
		}
	}
	for _, run := range list[*api.BackupRun](w.View, backupRunTable, prefix) {
		if run.Disposable && !hasTTL {
			run = proto.CloneOf(run)
			run.Disposable = false
			if run.Open() { // ended runs are ordered by their epochs, so they keep them
				run.Epoch = w.index
			}
			w.put(backupRunTable, run)
		}
	}
}
