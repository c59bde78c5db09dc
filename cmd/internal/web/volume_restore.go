package web

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
)

// restorePlan returns the page for ?restore=BACKUP, or for ?recover=NODE with the node of the copy that is lost.
func (s *session) restorePlan(id string, q url.Values) content {
	var planned polled[api.VolumeRestore]
	r := &api.RestoreVolumeRequest{
		Volume: id, Backup: q.Get("restore"), From: q.Get("recover"), Recover: q.Has("recover"),
	}
	return func(ctx context.Context, cs *clusterState) (*tree.Element, error) {
		head, back := planHeading(restoreVerb(r)+" "+id), pathOf("volume", id)
		if !r.Recover && r.Backup == "" {
			return pageOf(head, noPlan(back, errors.New("the URL doesn't specify a backup"))), nil
		}
		plan, err := planned.get(ctx, planEvery, firstWait, restorePlanOf(s.client, r))
		if plan == nil {
			return pageOf(head, noPlan(back, err)), nil
		}
		return pageOf(head, describeRestore(r, plan).element(cs, back)), nil
	}
}

func restoreVerb(r *api.RestoreVolumeRequest) string {
	if r.Recover {
		return "Recover"
	}
	return "Restore"
}

func restoredWord(r *api.RestoreVolumeRequest) string {
	if r.Recover {
		return "recovered"
	}
	return "restored"
}

// describeSource says where a volume's data would come from.
func describeSource(v *api.RestoredVolume) string {
	if r := v.Replay; r != nil {
		return fmt.Sprintf("its archive %s, up to %s", r.History, render.ReplayGoal(r))
	}
	return fmt.Sprintf("backup %s, taken at %s", v.Backup.ShortID(), dayAndSecond(v.Backup.TakenAt))
}

// describeLoss says what a restore or a recovery would lose.
func describeLoss(v *api.RestoredVolume, m *api.VolumeMove) string {
	if v.WrittenUntil == nil {
		return "The volume has no data now, so nothing is overwritten."
	}
	return "You would lose " + render.RestoreLoss(v, m) + "."
}

// otherBackupButton returns the link to the plan of the same request with another backup.
func otherBackupButton(r *api.RestoreVolumeRequest, backup string) button {
	query := []string{"restore", backup}
	if r.Recover {
		query = append(query, "recover", r.From)
	}
	return planButton("Use backup "+backup+"…", "restore-volume", r.Volume, query...)
}

// restorePlanOf returns a function that plans a request.
func restorePlanOf(c clients.Cluster, r *api.RestoreVolumeRequest) func(context.Context) (*api.VolumeRestore, error) {
	return func(ctx context.Context) (*api.VolumeRestore, error) {
		if err := render.RequireVolumeRows(ctx, c, "a restore"); err != nil {
			return nil, err
		}
		return clients.Call(ctx, c.PlanVolumeRestore, r)
	}
}

func describeRestore(r *api.RestoreVolumeRequest, plan *api.VolumeRestore) storagePlan {
	m := plan.Move
	if m.Operation != "" {
		return storagePlan{Title: fmt.Sprintf("Volume %s is being %s on %s", r.Volume, restoredWord(r), m.To)}
	}
	p := storagePlan{Title: restoreVerb(r) + " on " + m.To, Text: restoreEffects(r, plan)}
	for _, v := range plan.Volumes {
		p.Entries = append(p.Entries, restoreEntry(v, m))
	}
	warnings := plan.WarningDetails
	if len(warnings) == 0 {
		warnings = legacyRestoreWarnings(plan.Warnings)
	}
	var alternatives []button
	for _, w := range warnings {
		p.Warnings = append(p.Warnings, asSentence(w.Text))
		if w.OtherBackup != "" && len(plan.Volumes) == 1 { // with several, it may be a backup of another volume
			alternatives = append(alternatives, otherBackupButton(r, w.OtherBackup))
		}
	}
	start := restoreButton(r, plan, slices.Concat(p.Text, p.Warnings))
	p.Buttons = append([]button{start}, alternatives...)
	return p
}

func restoreEntry(v *api.RestoredVolume, m *api.VolumeMove) planEntry {
	if r := v.Replay; r != nil {
		return planEntry{v.Id, []fact{
			{"Data loss", cell{Text: render.RestoreLoss(v, m)}},
			{"Replayed from", cell{Text: r.History, IsCode: true, Note: render.ReplaySource(r)}},
			{"Up to", cell{Text: render.ReplayGoal(r)}},
		}}
	}
	b := v.Backup
	return planEntry{v.Id, []fact{
		{"Data loss", cell{Text: render.RestoreLoss(v, m)}},
		{"Backup", cell{Text: b.ShortID(), IsCode: true, Note: sizeText(b.Size) + ", target " + b.Target}},
		{"Taken", cell{Text: dayAndSecond(b.TakenAt), Note: ageOf(b.TakenAt) + " on " + b.NodeName}},
		{"Verification", backupCheckCell(b.Check)},
	}}
}

// restoreEffects returns the paragraphs about what happens to the tasks and to the current data.
func restoreEffects(r *api.RestoreVolumeRequest, plan *api.VolumeRestore) (text []string) {
	if effect := strings.Join(strings.Fields(render.RestoreEffect(plan)), " "); effect != "" {
		text = append(text, effect)
	}
	if row := plan.Move.Volumes[0].Row; !r.Recover && row.Exists && !row.Missing {
		text = append(text, fmt.Sprintf("The current data goes to the trash. To undo the restore, undelete "+
			"that copy within %.0f hours.", api.TrashFor.Hours()))
	}
	return text
}

// restoreButton returns the button that runs a plan. Its dialog names each backup, and ends with the notes.
func restoreButton(r *api.RestoreVolumeRequest, plan *api.VolumeRestore, notes []string) button {
	m, verb := plan.Move, restoreVerb(r)
	dialog := &question{Title: fmt.Sprintf("%s %s on %s?", verb, r.Volume, m.To), Confirm: verb}
	var backupIDs []string
	for _, v := range plan.Volumes {
		backupIDs = append(backupIDs, v.Backup.GetId())
		dialog.Text = append(dialog.Text, fmt.Sprintf("Volume %s will be %s from %s. %s",
			v.Id, restoredWord(r), describeSource(v), describeLoss(v, m)))
	}
	dialog.Text = append(dialog.Text, notes...)
	fields := map[string]string{
		"volume": r.Volume, "from": r.From, "backup": r.Backup, "node": m.To, "recover": fmt.Sprint(r.Recover),
		"expected": strings.Join(backupIDs, " "), "plan": restoreDigest(plan),
	}
	return button{Label: verb, Style: danger, Action: "restore-volume", Fields: fields, Dialog: dialog}
}

// restoreDigest identifies the copies and the backups of a plan. A backup that is refuted meanwhile changes it.
func restoreDigest(plan *api.VolumeRestore) string {
	all := moveIdentities(plan.Move)
	for _, v := range plan.Volumes {
		if v.Replay != nil { // it may reach further by now, and the cluster refuses one that falls short of the plan
			all = append(all, v.Id, v.Replay.History)
			continue
		}
		isRefuted := v.Backup.GetCheck() != nil && !v.Backup.Check.Ok
		all = append(all, v.Id, v.Backup.GetId(), fmt.Sprint(isRefuted))
	}
	return planDigest(all)
}

func restoreVolume(ctx context.Context, c clients.Cluster, f url.Values) (string, error) {
	r := &api.RestoreVolumeRequest{
		Volume: f.Get("volume"), From: f.Get("from"), Backup: f.Get("backup"), Node: f.Get("node"),
		Recover: f.Get("recover") == "true", Expected: strings.Fields(f.Get("expected")),
	}
	if r.Node == "" || len(r.Expected) == 0 {
		return "", errPlanChanged
	}
	plan, err := restorePlanOf(c, r)(ctx)
	switch {
	case err != nil:
		return "", err
	case plan.Move.Operation != "":
		return fmt.Sprintf("Volume %s is already being %s on %s.", r.Volume, restoredWord(r), r.Node), nil
	case restoreDigest(plan) != f.Get("plan"):
		return "", errPlanChanged
	}
	_, err = clients.Call(ctx, c.RestoreVolume, r)
	return fmt.Sprintf("Volume %s is being %s on %s.", r.Volume, restoredWord(r), r.Node), err
}
