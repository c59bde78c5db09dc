package backup

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume"
	"orch/internal/spelling"
)

// What operators ask for. All errors are or wrap a *state.Refusal.

func refuse(kind state.RefusalKind, format string, args ...any) error {
	return &state.Refusal{Kind: kind, Text: fmt.Sprintf(format, args...)}
}

// refuseNoBackup returns the refusal for a subject or a stack that has no backup yet.
func refuseNoBackup(id string) error {
	err := refuse(state.NotFound, "%q has no backup yet", id)
	if api.IsStackName(id) {
		err = refuse(state.NotFound, "stack %q has no backup yet", id)
	}
	return &volume.Refusal{Err: err, Situation: volume.NoBackup, Subject: id}
}

// findSubject returns a subject that has or should have backups. That includes one that only has a run left, or a
// repository that orch keeps failing to delete (stuckDeletions).
func findSubject(v state.View, id string) (*subject, error) {
	s := loadInStack(v, id)
	switch {
	case len(s.tracks) > 0, len(s.openRuns) > 0, len(s.stuckDeletions(v)) > 0:
		return s, nil
	case s.isCluster():
		return nil, refuse(state.NotFound, "the cluster has no backup target; add one with `orch backup target add`")
	case len(v.Copies(id)) > 0:
		row := v.Copies(id)[0]
		declared := v.ReleaseInForce(row.Stack()).GetSpec()
		advice := howToGetBackups(v, declared, state.VolumeSpecOf(declared, row.Name()))
		return nil, refuse(state.NotFound, "volume %q has no backups; %s", id, advice)
	}
	if near := spelling.Nearest(id, v.BackupSubjects("")); near != "" && near != id {
		return nil, refuse(state.NotFound, "there is no volume %q with backups; did you mean %q?", id, near)
	}
	return nil, refuse(state.NotFound, "there is no volume %q with backups; `orch backup ls` lists them", id)
}

// howToGetBackups says how some volumes of a stack get backups. A volume is nil if the stack doesn't declare it.
func howToGetBackups(v state.View, stack *api.StackSpec, volumes ...*api.VolumeSpec) string {
	getsDefault := func(vol *api.VolumeSpec) bool { return vol != nil && spec.MayGetDefaultBackup(stack, vol) }
	if !slices.ContainsFunc(volumes, getsDefault) {
		return spec.HowToDeclareBackups(stack)
	}
	if len(v.BackupTargets()) == 0 {
		return "add a target with `orch backup target add`, and deploy the stack again"
	}
	return "deploy the stack again to start its daily backups"
}

// findNode returns the node that --node means, or nil without that flag.
func findNode(v state.View, nameOrID string) (*api.Node, error) {
	node := cmp.Or(v.NodeNamed(nameOrID), v.Node(nameOrID))
	if node == nil && nameOrID != "" {
		return nil, refuse(state.NotFound, "there is no node %q; `orch node ls` lists them", nameOrID)
	}
	return node, nil
}

// Request returns the runs that answer an operator's request, and the change that queues those that are new, or nil.
// A run of the schedule is never among them: it may have begun before what the operator wants saved was written.
func Request(
	v state.View, r *api.RunBackupRequest, by string, now time.Time,
) (*api.RunBackupResponse, *api.ChangeBackups, error) {
	if api.IsStackName(r.Subject) && r.Kind == api.RunBackup {
		return requestStack(v, r, by, now)
	}
	s, err := findSubject(v, r.Subject)
	if err != nil {
		return nil, nil, err
	}
	out, err := s.requestedRuns(v, r, now)
	if err != nil {
		return nil, nil, err
	}
	var queued []*api.BackupRun
	for i, run := range out.Runs {
		if open := first(s.openRuns, func(o *api.BackupRun) bool { return isSameRequest(o, run) }); open != nil {
			out.Runs[i] = open // a command that is repeated follows the run of the first one
			continue
		}
		run.By = by
		if s.isCluster() { // it needs no queue, as the leader does the runs on a target one after the other
			run.Step = api.BackupRunning
			if run.Kind == api.RunBackup {
				run.RepositoryCheck = s.trackOf(run).repositoryCheck(run)
			}
		}
		queued = append(queued, run)
	}
	if len(queued) == 0 {
		return out, nil, nil
	}
	return out, &api.ChangeBackups{PutRuns: queued}, nil
}

// isSameRequest reports whether an operator has already asked for what a new run would do.
func isSameRequest(open, run *api.BackupRun) bool {
	if !isRequested(open) || isCapture(open) || open.Kind != run.Kind {
		return false
	}
	if run.Kind == api.RunVerify && open.Backup.GetId() != run.Backup.GetId() {
		return false
	}
	return open.Copy == run.Copy && open.Target == run.Target
}

// requestedRuns returns a new run for each track that a request means.
func (s *subject) requestedRuns(v state.View, r *api.RunBackupRequest, now time.Time) (*api.RunBackupResponse, error) {
	node, err := findNode(v, r.Node)
	if err != nil {
		return nil, err
	}
	if r.Target != "" && v.BackupTarget(r.Target) == nil {
		return nil, refuse(state.NotFound, "there is no backup target %q; `orch backup target ls` lists them", r.Target)
	}
	switch r.Kind {
	case api.RunBackup:
		return s.requestBackups(v, r, node, now)
	case api.RunVerify:
		runs, err := s.requestChecks(v, node, r.Backup, r.Target, now)
		return &api.RunBackupResponse{Runs: runs}, err
	default:
		return nil, refuse(state.Invalid, "invalid kind of run %q: want backup or verify", r.Kind)
	}
}

// requestBackups returns a backup for each track that a request selects. node may be nil.
func (s *subject) requestBackups(
	v state.View, r *api.RunBackupRequest, node *api.Node, now time.Time,
) (*api.RunBackupResponse, error) {
	tracks, err := s.selectTracks(node, r.Target)
	if err != nil {
		return nil, err
	}
	tracks, skipped, err := tracksToBackUp(v, r, tracks)
	if err != nil {
		return nil, err
	}
	out := &api.RunBackupResponse{Skipped: skipped}
	for _, t := range tracks {
		out.Runs = append(out.Runs, t.newBackup(v, now))
	}
	return out, nil
}

// selectTracks returns the declared tracks. A node or a target, if given, selects among them.
func (s *subject) selectTracks(node *api.Node, target string) (tracks []*track, err error) {
	for _, t := range s.tracks {
		if !t.isDeclared() {
			continue
		}
		if node != nil && t.row.GetNodeId() != node.Id {
			continue
		}
		if target != "" && t.spec.Target != target {
			continue
		}
		tracks = append(tracks, t)
	}
	switch {
	case len(tracks) > 0:
		return tracks, nil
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
		if len(t.unexpired) == 0 {
			continue
		}
		if chosen != nil && s.track(chosen.Copy, chosen.Target) != t {
			continue
		}
		// --target is meant for the cluster's state, where all backups of a track are on one target.
		if target != "" && t.newest().Target != target {
			continue
		}
		run, o := t.newCheck(v, cmp.Or(chosen, t.newest()), node, now)
		if o != nil {
			return nil, o.refusal("cannot verify " + t.title())
		}
		runs = append(runs, run)
	}
	if len(runs) == 0 {
		return nil, refuseNoBackup(s.id)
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

// Find returns the unexpired backup of a subject whose id starts with a text.
func Find(v state.View, subject, id string) (*api.Backup, error) {
	found := filter(Unexpired(v, subject), func(b *api.Backup) bool { return id != "" && strings.HasPrefix(b.Id, id) })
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
	s, err := findSubject(v, subject)
	if err != nil {
		return nil, err
	}
	c := &api.ChangeBackups{}
	for _, run := range s.openRuns {
		if run.Kind == api.RunBackup || run.Kind == api.RunVerify {
			c.PutRuns = append(c.PutRuns, withOutcome(run, api.OutcomeCancelled, phrase.CancelledBy(by), now))
		}
	}
	if len(c.PutRuns) == 0 {
		return nil, refuse(state.NotFound, "no backup or check of %q is in progress", subject)
	}
	return c, nil
}
