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
		plan, err := planned.get(ctx, planEvery, firstPatience, restorePlanOf(s.client, r))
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
	m, verb := plan.Move, restoreVerb(r)
	if m.Operation != "" {
		return storagePlan{Title: fmt.Sprintf("Volume %s is being %s on %s", r.Volume, restoredWord(r), m.To)}
	}
	p := storagePlan{Title: verb + " on " + m.To}
	ask := &question{Title: fmt.Sprintf("%s %s on %s?", verb, r.Volume, m.To), Confirm: verb}
	var expected []string
	for _, v := range plan.Volumes {
		b := v.Backup
		expected = append(expected, b.GetId())
		p.Entries = append(p.Entries, planEntry{v.Id, []fact{
			{"Data loss", cell{Text: render.RestoreLoss(v, m)}},
			{"Backup", cell{Text: b.ShortID(), IsCode: true, Note: sizeText(b.Size) + ", target " + b.Target}},
			{"Taken", cell{Text: dayAndSecond(b.TakenAt), Note: ageOf(b.TakenAt) + " on " + b.NodeName}},
			{"Verification", backupCheckCell(b.Check)},
		}})
		ask.Text = append(ask.Text, fmt.Sprintf("Volume %s will be %s from backup %s, taken at %s. %s",
			v.Id, restoredWord(r), b.ShortID(), dayAndSecond(b.TakenAt), describeLoss(v, m)))
	}
	warnings := plan.WarningDetails
	if len(warnings) == 0 {
		warnings = legacyRestoreWarnings(plan.Warnings)
	}
	for _, w := range warnings {
		p.Warnings = append(p.Warnings, asSentence(w.Text))
		if w.OtherBackup != "" && len(plan.Volumes) == 1 {
			p.Buttons = append(p.Buttons, otherBackupButton(r, w.OtherBackup))
		}
	}
	if effect := strings.Join(strings.Fields(render.RestoreEffect(m)), " "); effect != "" {
		p.Text = []string{effect}
	}
	if row := m.Volumes[0].Row; !r.Recover && row.Exists && !row.Missing {
		p.Text = append(p.Text, fmt.Sprintf("The current data goes to the trash. To undo the restore, undelete "+
			"that copy within %.0f hours.", api.TrashFor.Hours()))
	}
	ask.Text = append(append(ask.Text, p.Text...), p.Warnings...)
	fields := map[string]string{
		"volume": r.Volume, "from": r.From, "backup": r.Backup, "node": m.To, "recover": fmt.Sprint(r.Recover),
		"expected": strings.Join(expected, " "), "plan": restoreDigest(plan),
	}
	p.Buttons = slices.Insert(p.Buttons, 0,
		button{Label: verb, Style: danger, Action: "restore-volume", Fields: fields, Ask: ask})
	return p
}

// restoreDigest identifies the copies and the backups of a plan. A backup that is refuted meanwhile changes it.
func restoreDigest(plan *api.VolumeRestore) string {
	all := moveIdentities(plan.Move)
	for _, v := range plan.Volumes {
		all = append(all, v.Id, v.Backup.GetId(), fmt.Sprint(v.Backup.GetCheck() != nil && !v.Backup.Check.Ok))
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
