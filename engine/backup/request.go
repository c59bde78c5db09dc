package backup

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/spelling"
)

// What operators ask for. All errors are of the type *state.Refusal.

func refuse(kind state.RefusalKind, format string, args ...any) error {
	return &state.Refusal{Kind: kind, Text: fmt.Sprintf(format, args...)}
}

// find returns a subject that has or should have backups. That includes one that only has a run left, or a repository
// that orch keeps failing to delete (stuckDeletions).
func find(v state.View, id string) (*subject, error) {
	s := loadInStack(v, id)
	switch {
	case len(s.tracks) > 0, len(s.open) > 0, len(s.stuckDeletions(v)) > 0:
		return s, nil
	case s.isCluster():
		return nil, refuse(state.NotFound, "the cluster has no backup target; add one with `orch backup target add`")
	case len(v.Copies(id)) > 0:
		return nil, refuse(state.NotFound, "volume %q has no backups; declare them in its playbook with "+
			"`backup = backup(TARGET)`, see `orch doc backup`", id)
	}
	if near := spelling.Nearest(id, v.BackupSubjects("")); near != "" && near != id {
		return nil, refuse(state.NotFound, "there is no volume %q with backups; did you mean %q?", id, near)
	}
	return nil, refuse(state.NotFound, "there is no volume %q with backups; `orch backup ls` lists them", id)
}

// Request returns the runs that answer an operator's request, and the change that queues those that are new, or nil.
// A run of the schedule is never among them: it may have begun before what the operator wants saved was written.
func Request(
	v state.View, r *api.RunBackupRequest, by string, now time.Time,
) ([]*api.BackupRun, *api.ChangeBackups, error) {
	if api.IsStackName(r.Subject) && r.Kind == api.RunBackup {
		return requestStack(v, r, by, now)
	}
	s, err := find(v, r.Subject)
	if err != nil {
		return nil, nil, err
	}
	runs, err := s.requestedRuns(v, r, now)
	if err != nil {
		return nil, nil, err
	}
	var queued []*api.BackupRun
	for i, run := range runs {
		if open := first(s.open, func(o *api.BackupRun) bool { return isSameRequest(o, run) }); open != nil {
			runs[i] = open // a command that is repeated follows the run of the first one
			continue
		}
		run.By = by
		if s.isCluster() { // it needs no queue, as the leader does the runs on a target one after the other
			run.Step = api.BackupRunning
			if run.Kind == api.RunBackup {
				// The run was made from this track, so it exists.
				run.RepositoryCheck = s.track("", run.Target).repositoryCheck(run)
			}
		}
		queued = append(queued, run)
	}
	if len(queued) == 0 {
		return runs, nil, nil
	}
	return runs, &api.ChangeBackups{PutRuns: queued}, nil
}

// isSameRequest reports whether an operator has already asked for what a new run would do.
func isSameRequest(open, run *api.BackupRun) bool {
	if !isRequested(open) || open.Kind != run.Kind {
		return false
	}
	if run.Kind == api.RunVerify && open.Backup.GetId() != run.Backup.GetId() {
		return false
	}
	return open.Copy == run.Copy && open.Target == run.Target
}

// requestedRuns returns a new run for each track that a request means.
func (s *subject) requestedRuns(v state.View, r *api.RunBackupRequest, now time.Time) ([]*api.BackupRun, error) {
	node := findNode(v, r.Node)
	if r.Node != "" && node == nil {
		return nil, refuse(state.NotFound, "there is no node %q; `orch node ls` lists them", r.Node)
	}
	if r.Target != "" && v.BackupTarget(r.Target) == nil {
		return nil, refuse(state.NotFound, "there is no backup target %q; `orch backup target ls` lists them", r.Target)
	}
	switch r.Kind {
	case api.RunBackup:
		return s.requestBackups(v, node, r.Target, now)
	case api.RunVerify:
		return s.requestChecks(v, node, r.Backup, r.Target, now)
	default:
		return nil, refuse(state.Invalid, "invalid kind of run %q: want backup or verify", r.Kind)
	}
}

// requestBackups returns a backup for each declared track. A node or a target, if given, selects among them.
func (s *subject) requestBackups(
	v state.View, node *api.Node, target string, now time.Time,
) (runs []*api.BackupRun, err error) {
	for _, t := range s.tracks {
		if t.spec == nil {
			continue // no backups are declared for it
		}
		if node != nil && t.row.GetNodeId() != node.Id {
			continue
		}
		if target != "" && t.spec.Target != target {
			continue
		}
		// With a temporary obstacle, the run waits in the queue.
		if o := t.obstacle(v); o != nil && !o.temporary {
			return nil, o.refusal("cannot back up " + t.title())
		}
		runs = append(runs, t.newBackup(v, now))
	}
	switch {
	case len(runs) > 0:
		return runs, nil
	case !s.isCluster() && declaredBackup(s.release, s.id) == nil:
		return nil, refuse(state.InUse, "cannot back up volume %q: no stack declares a backup for it", s.id)
	case node != nil:
		return nil, refuse(state.NotFound, "%q has no copy on node %q; `orch backup ls` shows the copies",
			s.id, node.Name)
	}
	return nil, refuse(state.Invalid, "volume %q is not backed up to %q: its playbook chooses the target", s.id, target)
}

// requestChecks returns a check of the backup with an id, or for "" of the newest one of each track. A target, if
// given, selects among the tracks. A node, if given, runs the checks.
func (s *subject) requestChecks(
	v state.View, node *api.Node, id, target string, now time.Time,
) (runs []*api.BackupRun, err error) {
	if s.isCluster() && node != nil {
		return nil, refuse(state.Invalid, "the leader verifies the cluster's state: leave out --node")
	}
	var chosen *api.Backup
	if id != "" {
		if chosen, err = Find(v, s.id, id); err != nil {
			return nil, err
		}
	}
	for _, t := range s.tracks {
		if len(t.usable) == 0 {
			continue
		}
		if chosen != nil && s.track(chosen.Copy, chosen.Target) != t {
			continue
		}
		// --target is meant for the cluster's state, where all backups of a track are on one target.
		if target != "" && t.usable[0].Target != target {
			continue
		}
		run, o := t.newCheck(v, cmp.Or(chosen, t.usable[0]), node, now)
		if o != nil {
			return nil, o.refusal("cannot verify " + t.title())
		}
		runs = append(runs, run)
	}
	if len(runs) == 0 {
		return nil, refuse(state.NotFound, "%q has no backup yet; `orch backup run %[1]s` makes one", s.id)
	}
	return runs, nil
}

func (o *obstacle) refusal(what string) error {
	if o.advice.text == "" {
		return refuse(state.InUse, "%s: %s", what, phrase.Text(o.why))
	}
	return refuse(state.InUse, "%s: %s; %s", what, phrase.Text(o.why), o.advice.text)
}

func (t *track) title() string { return Title(t.id, t.copy, t.target) }

// Title names a track in a sentence.
func Title(subject, copy, target string) string {
	switch {
	case subject == api.ClusterSubject:
		return fmt.Sprintf("the cluster's state on %q", target)
	case copy != "":
		return fmt.Sprintf("volume %q (%s)", subject, copy)
	}
	return fmt.Sprintf("volume %q", subject)
}

// Find returns the usable backup of a subject whose id starts with a text.
func Find(v state.View, subject, id string) (*api.Backup, error) {
	found := filter(Usable(v, subject), func(b *api.Backup) bool { return id != "" && strings.HasPrefix(b.Id, id) })
	switch len(found) {
	case 0:
		return nil, refuse(state.NotFound, "%q has no backup %q; `orch backup ls %[1]s` lists them", subject, id)
	case 1:
		return found[0], nil
	}
	return nil, refuse(state.Invalid, "%d backups of %q start with %q: give more of the id", len(found), subject, id)
}

// Cancel returns the change that ends the backups and checks of a subject that are in progress.
func Cancel(v state.View, subject, by string, now time.Time) (*api.ChangeBackups, error) {
	s, err := find(v, subject)
	if err != nil {
		return nil, err
	}
	c := &api.ChangeBackups{}
	for _, run := range s.open {
		if run.Kind == api.RunBackup || run.Kind == api.RunVerify {
			c.PutRuns = append(c.PutRuns, ended(run, api.OutcomeCancelled, phrase.CancelledBy(by), now))
		}
	}
	if len(c.PutRuns) == 0 {
		return nil, refuse(state.NotFound, "no backup or check of %q is in progress", subject)
	}
	return c, nil
}

// Delete returns the change that gives up backups of a subject, by the starts of their ids, or all of them.
func Delete(v state.View, subject string, ids []string, now time.Time) (*api.ChangeBackups, error) {
	s, err := find(v, subject)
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
	c := &api.ChangeBackups{DeleteRuns: filter(s.ended, func(r *api.BackupRun) bool { return r.Kind == api.RunForget })}
	for _, b := range chosen {
		if s.isBeingRead(b) {
			return nil, refuse(state.InUse, "backup %s of %q is being restored or verified; try again when that has "+
				"ended", b.ShortID(), subject)
		}
		c.Put = append(c.Put, expiredAt(b, now))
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
	all := Usable(v, s.id)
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
