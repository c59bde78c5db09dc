package web

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"time"

	"connectrpc.com/connect"

	"orch/builtins"
	"orch/cmd/internal/clients"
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
	var listed polled[api.ListBackupsResponse]
	var targets polled[api.ListBackupTargetsResponse]
	runs, subject := &backupRuns{client: s.client}, ""
	if q.Has(api.ClusterSubject) {
		subject = api.ClusterSubject
	}
	return func(ctx context.Context, cs *clusterState) (*tree.Element, error) {
		r, err := listed.get(ctx, backupsEvery, firstPatience, backupsOf(s.client, subject))
		head := heading{Title: "Backups", Text: "A volume is only backed up if its playbook names a target."}
		if subject != "" {
			head = heading{
				Title: "Backups of the cluster", Buttons: linkButton("All backups", "/backups"),
				Text: "Use them with the target's recovery key to restore the cluster's state and images on new hosts.",
			}
		}
		items := []*tree.Element{failedPart("backups", err)}
		switch {
		case r != nil && subject != "":
			items = append(runs.schedule(ctx, cs, r.Statuses, q), backupsTable(cs, r.Backups, q))
		case r != nil:
			head.Facts = backupFacts(r.Statuses)
			items = append(backupProblems(r.Statuses), runs.table(ctx, cs, r.Statuses, q, ""))
		}
		if subject == "" {
			list := clients.Bind(s.client.ListBackupTargets, &api.ListBackupTargetsRequest{})
			t, err := targets.get(ctx, targetsEvery, firstPatience, list)
			items = append(items, cmp.Or(failedPart("targets", err),
				backupTargetsTable(t, q)))
		}
		return pageOf(append([]*tree.Element{head.element()}, items...)...), nil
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
		counts[s.State]++
	}
	for _, f := range []struct{ state, label string }{
		{api.BackupOK, "Up to date"}, {api.BackupRefuted, "Failed verification"}, {api.BackupFailing, "Failing"},
		{api.BackupLate, "Late"}, {api.BackupPending, "Pending"}, {api.BackupOff, "Turned off"},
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
	all = slices.DeleteFunc(slices.Clone(all), func(s *api.BackupStatus) bool { return !hasBackupProblem(s) })
	for _, s := range all[:min(len(all), few)] {
		name := backupName(s)
		notices = append(notices, notice{
			Tone: toneOf(s.State), Title: link{Text: name.Text + ": " + badgeOf(s.State).Text},
			Text: []string{asSentence(s.Problem), asSentence(s.Advice)},
		}.element("problem:"+backupID(s)))
	}
	return notices
}

func hasBackupProblem(s *api.BackupStatus) bool { return s.Problem != "" && s.State != api.BackupOff }

// backupTargetsTable returns the targets, or nil if there are none.
func backupTargetsTable(r *api.ListBackupTargetsResponse, q url.Values) *tree.Element {
	if len(r.GetTargets()) == 0 {
		return nil
	}
	t := table{card: card{Title: "Targets"}, Columns: []string{"Name", "Location", "Cluster's state", "Added"}}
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
