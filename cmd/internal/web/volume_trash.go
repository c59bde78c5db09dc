package web

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
)

// volumeTrashTable returns some copies in the trash, newest first.
func volumeTrashTable(cs *clusterState, all []*api.VolumeStatus, sizes volumeSizes, q url.Values) *tree.Element {
	all = slices.SortedStableFunc(slices.Values(all), func(a, b *api.VolumeStatus) int {
		return b.Row.GetTrash().GetAt().AsTime().Compare(a.Row.GetTrash().GetAt().AsTime())
	})
	t := table{Title: "Trash", Columns: []string{"Volume", "Node", "Size", "Reason", "Kept until", ""}}
	return pagedTable(t, "trash", all, q, func(v *api.VolumeStatus) row {
		trash, generation := v.Row.GetTrash(), fmt.Sprint(v.Row.GetGeneration())
		until, why := render.TrashState(v.Row)
		reason := cell{Text: why, Note: ageOf(trash.GetAt())}
		if v.Problem != "" {
			reason.State, reason.Note = badge{"orphaned", warn}, v.Problem
		}
		node := cell{Links: nodeLinks(cs, v.Node)}
		if v.Note != "" { // its node was removed, so a link could only lead to another one with that name
			node = cell{Text: v.Node, Note: v.Note}
		}
		var buttons []offered
		isIncomplete := trash.GetSnapshot() != nil && trash.Snapshot.TakenAt == nil
		if !trash.GetPurge() && !isIncomplete {
			plan := planButton("Undelete…", "undelete-volume", v.Id, "undelete", generation, "node", v.Node)
			buttons = cs.offer(plan)
		}
		return row{fmt.Sprint(copyID(v), ":", v.Row.GetNumber()), []cell{
			{Text: v.Id, Address: pathOf("volume", v.Id), Note: "generation " + generation},
			node, {Text: sizes.text(v)}, reason, {Text: until}, {Buttons: buttons},
		}}
	})
}

// undeletePlan returns the page for ?undelete=GENERATION&node=NODE.
func (s *session) undeletePlan(id string, q url.Values) content {
	var planned polled[plannedUndelete]
	fields := url.Values{"volume": {id}, "node": {q.Get("node")}, "generation": {q.Get("undelete")}}
	return func(ctx context.Context, cs *clusterState) (*tree.Element, error) {
		head, back := planHeading("Undelete "+id), pathOf("volume", id)
		if !cs.may("undelete-volume", api.StackOfSubject(id)) { // the cluster would refuse even the dry run
			return pageOf(head, noPlan(back, errNotAllowed)), nil
		}
		r, err := planned.get(ctx, time.Hour, firstWait, func(ctx context.Context) (*plannedUndelete, error) {
			return planUndelete(ctx, s.client, fields)
		})
		if r == nil {
			return pageOf(head, noPlan(back, err)), nil
		}
		return pageOf(head, describeUndelete(fields, r, s.volumeSizes(cs)).element(cs, back)), nil
	}
}

// plannedUndelete is the dry run of an undelete. Its rows no longer say since when they have been in the trash.
type plannedUndelete struct {
	result    *api.VolumeResponse
	trashedAt map[string]*timestamppb.Timestamp // by the key of a row
}

func planUndelete(ctx context.Context, c clients.Cluster, f url.Values) (*plannedUndelete, error) {
	result, err := requestUndelete(ctx, c, f, true)
	if err != nil {
		return nil, err
	}
	request := &api.ListVolumesRequest{Stack: api.StackOfSubject(f.Get("volume")), Trash: true}
	trash, err := clients.Call(ctx, c.ListVolumes, request)
	if err != nil && connect.CodeOf(err) != connect.CodeNotFound { // the stack may have been removed
		return nil, err
	}
	planned := &plannedUndelete{result: result, trashedAt: map[string]*timestamppb.Timestamp{}}
	for _, v := range trash.GetVolumes() {
		planned.trashedAt[v.Row.Key()] = v.Row.GetTrash().GetAt()
	}
	return planned, nil
}

func describeUndelete(f url.Values, planned *plannedUndelete, sizes volumeSizes) storagePlan {
	r := planned.result
	rows := slices.Concat(r.Volumes, r.Forgotten)
	if len(rows) == 0 {
		return storagePlan{Title: "There is nothing to undelete"}
	}
	p := storagePlan{Title: "Restore from the trash on node " + f.Get("node")}
	for i, row := range rows {
		fate := "becomes the volume's data"
		if isForgotten := i >= len(r.Volumes); isForgotten {
			fate = "is no longer tracked; nothing is deleted"
		} else if row.InTrash() {
			fate = "goes to the trash"
		}
		facts := []fact{
			{"Generation", cell{Text: fmt.Sprint(row.Generation)}},
			{"Size", cell{Text: sizes.text(&api.VolumeStatus{Id: row.Id, Node: row.NodeName, Row: row})}},
			{"This copy", cell{Text: fate}},
		}
		if at := planned.trashedAt[row.Key()]; at != nil {
			facts = append(facts, fact{"In the trash since", cell{Text: dayAndSecond(at)}})
		}
		p.Entries = append(p.Entries, planEntry{row.Id + " on " + row.NodeName, facts})
	}
	p.Text = []string{"Tasks that use the volume restart on the copy from the trash. Their images do not change."}
	style := primary
	replacesData := len(rows) > 1 // the plan affects more than the copy from the trash
	if replacesData {
		style = danger
		p.Text = append(p.Text, "They no longer see what was written since that copy was replaced.")
	}
	if r.Reverses != "" {
		p.Text = append(p.Text, r.Reverses)
	}
	if pauses := render.PausesText(render.UndeletePauses(rows)); pauses != "" {
		p.Text = append(p.Text, strings.Join(strings.Fields(pauses), " "))
	}
	p.Text = append(p.Text, render.UndeleteNotes(rows)...)
	if r.Warning != "" {
		p.Warnings = []string{asSentence(r.Warning)}
	}
	p.Buttons = []button{{
		Label: "Undelete", Style: style, Action: "undelete-volume",
		Fields: map[string]string{
			"volume": f.Get("volume"), "node": f.Get("node"), "generation": f.Get("generation"),
			"plan": undeleteDigest(r),
		},
		Dialog: &question{
			Title: fmt.Sprintf("Undelete %s on %s?", f.Get("volume"), f.Get("node")),
			Text:  slices.Concat(p.Text, p.Warnings), Confirm: "Undelete",
		},
	}}
	return p
}

func undeleteDigest(r *api.VolumeResponse) string {
	return planDigest(cli.Texts(slices.Concat(r.Volumes, r.Forgotten), rowIdentity))
}

// requestUndelete sends the request in a form, which must name one copy.
func requestUndelete(ctx context.Context, c clients.Cluster, f url.Values, dryRun bool) (*api.VolumeResponse, error) {
	generation, err := strconv.ParseUint(f.Get("generation"), 10, 64)
	if err != nil || f.Get("node") == "" {
		return nil, errors.New("the request doesn't name the node and the generation of a copy")
	}
	r := &api.VolumeRequest{Volume: f.Get("volume"), Node: f.Get("node"), Generation: &generation, DryRun: dryRun}
	return clients.Call(ctx, c.UndeleteVolume, r)
}

func undeleteVolume(ctx context.Context, c clients.Cluster, f url.Values) (string, error) {
	plan, err := requestUndelete(ctx, c, f, true)
	if err != nil {
		return "", err
	}
	if undeleteDigest(plan) != f.Get("plan") {
		return "", errPlanChanged
	}
	_, err = requestUndelete(ctx, c, f, false)
	return fmt.Sprintf("Restored volume %s on %s from the trash.", f.Get("volume"), f.Get("node")), err
}
