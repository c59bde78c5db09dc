package web

import (
	"context"
	"fmt"
	"net/url"
	"time"

	"connectrpc.com/connect"

	"orch/builtins"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/internal/restic"
)

const (
	backupsEvery = 2 * time.Second
	targetsEvery = 15 * time.Second
)

// backups returns the page of all that is backed up and of the targets, or with ?cluster, of the cluster's backups.
func (s *session) backups(q url.Values) content {
	if q.Has(api.ClusterSubject) {
		return s.clusterBackups(q)
	}
	var listed polled[api.ListBackupsResponse]
	var targets polled[api.ListBackupTargetsResponse]
	runs := &backupRuns{client: s.client}
	return func(ctx context.Context, cs *clusterState) (*tree.Element, error) {
		r, err := listed.get(ctx, backupsEvery, firstWait, backupsOf(s.client, ""))
		head := heading{Title: "Backups", Text: "A volume is only backed up if its playbook names a target."}
		items := []*tree.Element{failedPart("backups", err)}
		if r != nil {
			head.Facts = backupFacts(r.Statuses)
			items = append(backupProblems(r.Statuses), runs.table(ctx, cs, r.Statuses, q, allSubjects))
		}
		list := clients.Bind(s.client.ListBackupTargets, &api.ListBackupTargetsRequest{})
		t, err := targets.get(ctx, targetsEvery, firstWait, list)
		if err != nil {
			items = append(items, failedPart("targets", err))
		} else {
			items = append(items, backupTargetsTable(t, q))
		}
		return pageOf(append([]*tree.Element{head.element()}, items...)...), nil
	}
}

// clusterBackups returns the page with the backups of the cluster's state.
func (s *session) clusterBackups(q url.Values) content {
	var listed polled[api.ListBackupsResponse]
	runs := &backupRuns{client: s.client}
	return func(ctx context.Context, cs *clusterState) (*tree.Element, error) {
		r, err := listed.get(ctx, backupsEvery, firstWait, backupsOf(s.client, api.ClusterSubject))
		head := heading{
			Title: "Backups of the cluster", Buttons: linkButton("All backups", "/backups"),
			Text: "Use them with the target's recovery key to restore the cluster's state and images on new hosts.",
		}
		if r == nil {
			return pageOf(head.element(), failedPart("backups", err)), nil
		}
		items := []*tree.Element{head.element()}
		items = append(items, runs.schedule(ctx, cs, r.Statuses, q)...)
		items = append(items, backupsTable(cs, r, q))
		return pageOf(items...), nil
	}
}

// backupsOf returns a function that lists the backups of a subject, or the states of all. An unknown one has none.
func backupsOf(c clients.Cluster, subject string) func(context.Context) (*api.ListBackupsResponse, error) {
	return func(ctx context.Context) (*api.ListBackupsResponse, error) {
		r, err := clients.Call(ctx, c.ListBackups, &api.ListBackupsRequest{Subject: subject})
		if connect.CodeOf(err) == connect.CodeNotFound {
			return &api.ListBackupsResponse{}, nil
		}
		return r, err
	}
}

// backupFacts returns how many subjects are in each state.
func backupFacts(all []*api.BackupStatus) (facts []fact) {
	counts := map[string]int{}
	for _, s := range all {
		counts[render.BackupState(s)]++
	}
	for _, f := range []struct{ state, label string }{
		{api.BackupOK, "Up to date"}, {api.BackupRefuted, "Failed verification"}, {api.BackupFailing, "Failing"},
		{api.BackupLate, "Late"}, {api.BackupPending, "Pending"}, {api.BackupOff, "Turned off"},
		{render.BackupBlocked, "Blocked"}, {render.BackupEmpty, "Empty"},
	} {
		if n := counts[f.state]; n > 0 {
			facts = append(facts, fact{f.label, cell{Text: fmt.Sprintf("%d of %d", n, len(all))}})
		}
	}
	return facts
}

// backupProblems returns a notice for each of the first few problems. The table has the others.
func backupProblems(all []*api.BackupStatus) (notices []*tree.Element) {
	const few = 3
	all = filtered(all, hasBackupProblem)
	for _, s := range all[:min(len(all), few)] {
		name := backupName(s)
		shown := backupBadge(s)
		notices = append(notices, notice{
			Tone: shown.Tone, Title: link{Text: name.Text + ": " + shown.Text},
			Text: []string{asSentence(s.Problem), asSentence(s.Advice)},
		}.element("problem:"+backupID(s)))
	}
	return notices
}

func backupBadge(s *api.BackupStatus) badge {
	switch shown := render.BackupState(s); shown {
	case render.BackupBlocked:
		return badge{shown, warn}
	case render.BackupEmpty:
		return badge{shown, idle}
	default:
		return badgeOf(shown)
	}
}

func hasBackupProblem(s *api.BackupStatus) bool { return s.Problem != "" && s.State != api.BackupOff }

// backupTargetsTable returns the targets, or nil if there are none.
func backupTargetsTable(r *api.ListBackupTargetsResponse, q url.Values) *tree.Element {
	if len(r.GetTargets()) == 0 {
		return nil
	}
	t := table{Title: "Targets", Columns: []string{"Name", "Location", "Cluster's state", "Added"}}
	return pagedTable(t, "targets", r.Targets, q, func(b *api.BackupTarget) row {
		location := cell{Text: b.Url, IsCode: true}
		if _, err := restic.ParseURL(b.Url); err != nil { // it refuses those with credentials
			location = cell{Note: "not shown, as it may contain credentials"}
		}
		return row{b.Name, []cell{
			{Text: b.Name}, location, {Text: "every " + builtins.DurationText(b.ClusterEvery)},
			{Text: ageOf(b.CreatedAt), Note: b.CreatedBy},
		}}
	})
}
