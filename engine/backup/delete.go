package backup

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Delete returns the change that gives up backups of a subject, by the starts of their ids, or all of them.
func Delete(v state.View, subject string, ids []string, now time.Time) (*api.ChangeBackups, error) {
	s, err := findSubject(v, subject)
	if err != nil && len(v.Copies(subject)) > 0 { // without the advice to declare some
		return nil, refuse(state.NotFound, "volume %q has no backups", subject)
	}
	if err != nil {
		return nil, err
	}
	if v.IsRehearsal() {
		return nil, (&obstacle{why: phrase.Rehearsal}).refusal("cannot delete backups")
	}
	chosen, err := s.backupsToDelete(v, ids)
	if err != nil {
		return nil, err
	}
	// Without its earlier forget runs, the subject's next one is due at once: an admin may need the room.
	isForget := func(r *api.BackupRun) bool { return r.Kind == api.RunForget }
	c := &api.ChangeBackups{DeleteRuns: filter(s.endedRuns, isForget)}
	for _, b := range chosen {
		if s.isBeingRead(b) {
			return nil, refuse(state.InUse, "backup %s of %q is being restored or verified; try again when that has "+
				"ended", b.ShortID(), subject)
		}
		c.Put = append(c.Put, asExpired(b, now))
	}
	return c, nil
}

// backupsToDelete returns the backups that a request for a deletion means, each once.
func (s *subject) backupsToDelete(v state.View, ids []string) (chosen []*api.Backup, err error) {
	if len(ids) == 0 {
		return s.allDeletable(v)
	}
	for _, id := range ids {
		b, err := Find(v, s.id, id)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(chosen, b) {
			chosen = append(chosen, b)
		}
	}
	return chosen, nil
}

// allDeletable returns the backups that `orch backup rm --all` gives up.
func (s *subject) allDeletable(v state.View) ([]*api.Backup, error) {
	all := Unexpired(v, s.id)
	if !s.isCluster() && declaredBackup(s.release, s.id) == nil {
		return all, nil
	}
	// A repository that has lost its keys is only created again once the rows of its backups are gone. So these may go
	// although the subject is still backed up. Its other backups stay, and the response lists what goes.
	if keyless := filter(all, s.isKeyless); len(keyless) > 0 {
		return keyless, nil
	}
	return nil, refuse(state.InUse, "%q is still being backed up, so its backups can only be deleted by "+
		"their ids; `orch backup ls %[1]s` lists them", s.id)
}
