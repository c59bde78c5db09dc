package web

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/engine/api"
)

// The cluster doesn't start a run that an operator has already asked for, so a second click changes nothing.
var backupActions = map[string]action{
	"run-backup": startBackupRun(api.RunBackup), "verify-backup": startBackupRun(api.RunVerify),
	"cancel-backup": cancelBackups,
}

// cancelBackups cancels the runs of a subject. The cluster can only cancel them all, so the form must name each.
func cancelBackups(ctx context.Context, c clients.Cluster, f url.Values) (string, error) {
	subject, shown := f.Get("subject"), strings.Fields(f.Get("runs"))
	listed, err := backupsOf(c, subject)(ctx)
	if err != nil {
		return "", err
	}
	for _, run := range cancellableRuns(subject, listed.Statuses...) {
		if !slices.Contains(shown, run.Id) {
			return "", fmt.Errorf("nothing was cancelled, because another run has started: %s",
				render.BackupActivity(run))
		}
	}
	r, err := clients.Call(ctx, c.CancelBackup, &api.CancelBackupRequest{Subject: subject})
	return describeBackupRuns("Cancelled", r.GetRuns()), err
}

// cancellableRuns returns the backups and verifications of a subject that are in progress.
func cancellableRuns(subject string, statuses ...*api.BackupStatus) (runs []*api.BackupRun) {
	for _, s := range statuses {
		for _, r := range s.Runs {
			isCancellable := r.Kind == api.RunBackup || r.Kind == api.RunVerify
			if s.Subject == subject && r.Open() && isCancellable {
				runs = append(runs, r)
			}
		}
	}
	slices.SortFunc(runs, func(a, b *api.BackupRun) int { return strings.Compare(a.Id, b.Id) })
	return slices.CompactFunc(runs, func(a, b *api.BackupRun) bool { return a.Id == b.Id })
}

// cancelBackupsButton returns the button in the row of s that cancels runs.
func cancelBackupsButton(s *api.BackupStatus, runs []*api.BackupRun) button {
	count := cli.Counted(len(runs), "run")
	dialog := &question{Title: "Cancel " + count + " in progress?", Confirm: "Stop " + count}
	var ids []string
	for _, run := range runs {
		ids = append(ids, run.Id)
		dialog.Text = append(dialog.Text, asSentence(render.BackupActivity(run)))
	}
	dialog.Text = append(dialog.Text, "Existing backups are kept.")
	return button{Label: "Cancel", Style: danger, Action: "cancel-backup", Dialog: dialog, Fields: map[string]string{
		"subject": s.Subject, "runs": strings.Join(ids, " "),
		"row": backupID(s), // only tells the dialogs of a subject's rows apart
	}}
}

func startBackupRun(kind string) action {
	return func(ctx context.Context, c clients.Cluster, f url.Values) (string, error) {
		request := &api.RunBackupRequest{
			Subject: f.Get("subject"), Kind: kind, Node: f.Get("node"), Target: f.Get("target"),
			Backup: f.Get("backup"),
		}
		r, err := clients.Call(ctx, c.RunBackup, request)
		return describeBackupRuns("Started", r.GetRuns()), err
	}
}

func describeBackupRuns(verb string, runs []*api.BackupRun) string {
	if len(runs) == 0 {
		return "There was nothing to do."
	}
	return verb + " " + strings.Join(cli.Texts(runs, render.BackupActivity), ", and ") + "."
}

// backupButtons returns what can be done about one copy of a volume, or the cluster's state on one target.
func backupButtons(s *api.BackupStatus, statuses []*api.BackupStatus) (all []button) {
	if len(cancellableRuns(s.Subject, s)) > 0 {
		return []button{cancelBackupsButton(s, cancellableRuns(s.Subject, statuses...))}
	}
	// The fields limit a run to this row. The cluster's state has a row for each target, and a volume for each copy.
	run := map[string]string{"subject": s.Subject}
	verify := map[string]string{"subject": s.Subject}
	if s.Subject == api.ClusterSubject {
		run["target"] = s.Target
		verify["target"] = s.Target
	} else if s.Copy != "" {
		run["node"] = s.Node
		verify["backup"] = s.Last.GetId()
	}
	onlyAwaitsDeletion := s.Spec == nil && s.Count == 0
	if s.State != api.BackupOff && !onlyAwaitsDeletion {
		all = append(all, button{Label: "Back up now", Action: "run-backup", Fields: run})
	}
	if s.Count > 0 {
		all = append(all, button{
			Label: "Verify", Action: "verify-backup", Fields: verify,
			Title: "Restores the newest backup to a scratch folder, to check that it is usable",
		})
	}
	return all
}
