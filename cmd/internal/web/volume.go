package web

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
)

// volumeView is the page of one volume.
type volumeView struct {
	volumesView
	id         string
	runs       backupRuns
	recoveries map[string]*polled[api.VolumeRestore] // by the node of a copy that is lost
}

// volume returns the page of a volume, or the plan of the change that the query asks for.
func (s *session) volume(id string, q url.Values) content {
	switch {
	case q.Has("move"):
		return s.movePlan(id, q)
	case q.Has("restore"), q.Has("recover"):
		return s.restorePlan(id, q)
	case q.Has("undelete"):
		return s.undeletePlan(id, q)
	}
	v := &volumeView{
		volumesView: volumesView{session: s, query: q}, id: id, runs: backupRuns{client: s.client},
		recoveries: map[string]*polled[api.VolumeRestore]{},
	}
	return v.show
}

func (v *volumeView) show(ctx context.Context, cs *clusterState) (*tree.Element, error) {
	unknown := connect.NewError(connect.CodeNotFound, fmt.Errorf("there is no volume %q", v.id))
	stack, name, _ := strings.Cut(v.id, "/")
	if stack == "" || name == "" {
		return nil, unknown
	}
	l, listErr := v.list(ctx, cs, stack)
	backups, err := v.backups.get(ctx, backupsEvery, firstWait, backupsOf(v.client, v.id))
	var items []*tree.Element
	if l == nil {
		items = append(items, heading{Title: v.id}.element(), pendingPart("copies", listErr))
	} else {
		l = l.only(v.id)
		// A removed volume keeps its page while it has backups, so it is only unknown once those have been listed.
		hasNoBackups := backups != nil && len(backups.Statuses) == 0
		if len(l.copies) == 0 && len(l.trash) == 0 && hasNoBackups {
			return nil, unknown
		}
		items = v.copies(ctx, cs, l, backups)
	}
	items = append(items, failedPart("backups", err))
	if backups != nil {
		items = append(items, v.runs.schedule(ctx, cs, backups.Statuses, v.query)...)
	}
	if l != nil && len(l.trash) > 0 {
		items = append(items, volumeTrashTable(cs, l.trash, v.volumeSizes(cs), v.query))
	}
	return pageOf(append(items, backupsTable(cs, backups, v.query))...), nil
}

// copies returns the heading, what needs attention, and the copies in use if there are several.
func (v *volumeView) copies(
	ctx context.Context, cs *clusterState, l *volumeList, backups *api.ListBackupsResponse,
) []*tree.Element {
	sizes := v.volumeSizes(cs, l.copies...)
	items := []*tree.Element{v.heading(cs, l, sizes, backups).element()}
	seen := map[string]bool{}
	for _, c := range l.copies {
		if state, _ := l.badge(c); c.Problem != "" && state.Tone != busy {
			items = append(items, v.problem(ctx, cs, c, state.Tone, len(backups.GetBackups()) > 0))
		}
		if op := c.Row.GetOperation(); op != nil && !seen[op.Id] {
			seen[op.Id] = true
			items = append(items, operationElement(cs, c, v.operation(ctx, cs, c.Row)))
		}
	}
	if len(l.copies) < 2 {
		return items
	}
	t := table{Title: "Copies", Columns: []string{"Node", "State", "Size", "Used by", "Stored as", ""}}
	return append(items, pagedTable(t, "copies", l.copies, v.query, func(c *api.VolumeStatus) row {
		return row{copyID(c), []cell{
			{Links: nodeLinks(cs, c.Node)}, v.stateCell(ctx, cs, l, c), {Text: sizes.text(c)},
			{Text: strings.Join(c.Slots, ", ")}, {Text: c.Place, IsCode: true}, {Buttons: moveButtons(cs, c)},
		}}
	}))
}

func (v *volumeView) heading(
	cs *clusterState, l *volumeList, sizes volumeSizes, backups *api.ListBackupsResponse,
) heading {
	h := heading{Title: v.id}
	if len(l.copies) == 0 {
		h.State, h.Text = badge{"removed", idle}, "No node has a copy of this volume in use."
		return h
	}
	var nodes, slots []string
	for _, c := range l.copies {
		state, _ := l.badge(c)
		worse := []tone{good, idle, busy, warn, bad}
		if slices.Index(worse, state.Tone) > slices.Index(worse, h.State.Tone) {
			h.State = state
		}
		nodes, slots = append(nodes, c.Node), append(slots, c.Slots...)
	}
	if h.State.Text == "unknown" {
		h.Text = "No response from " + strings.Join(l.silent, ", ") + "."
	}
	h.Facts = []fact{
		{cli.Plural(len(nodes), "Node"), cell{Links: nodeLinks(cs, nodes...)}},
		{"Size", cell{Text: sizes.text(l.copies...)}}, {"Used by", cell{Links: slotServiceLinks(cs, slots)}},
	}
	if c := l.copies[0]; len(l.copies) == 1 {
		h.Buttons = moveButtons(cs, c)
		h.Facts = append(h.Facts, fact{"Last good backup", lastBackupCell(backups, c)},
			fact{"Kind", cell{Text: c.Row.GetKind()}}, fact{"Stored as", cell{Text: c.Place, IsCode: true}})
	}
	return h
}

// problem returns why tasks can't use a copy, and the way out. If its data is out of reach, that includes a recovery.
func (v *volumeView) problem(
	ctx context.Context, cs *clusterState, c *api.VolumeStatus, t tone, hasBackups bool,
) *tree.Element {
	n := notice{Tone: t, Title: link{Text: capitalized(c.Problem)}, Text: []string{asSentence(c.Advice)}}
	lost := []string{api.VolumeUnreachable, api.VolumeStranded, api.VolumeMissing}
	if !hasBackups || !slices.Contains(lost, c.Condition) {
		return n.element("problem:" + copyID(c))
	}
	if v.recoveries[c.Node] == nil {
		v.recoveries[c.Node] = &polled[api.VolumeRestore]{}
	}
	request := &api.RestoreVolumeRequest{Volume: c.Id, From: c.Node, Recover: true}
	plan, err := v.recoveries[c.Node].get(ctx, planEvery, sizesWait, restorePlanOf(v.client, request))
	if err != nil {
		n.Text = append(n.Text, "It can't be recovered now: "+clients.Explain(err))
	}
	for _, restored := range plan.GetVolumes() {
		n.Text = append(n.Text, fmt.Sprintf("Volume %s can be recovered from %s. %s",
			restored.Id, describeSource(restored), describeLoss(restored, plan.Move)))
	}
	if plan != nil {
		n.Buttons = cs.offer(planButton("Recover…", "restore-volume", c.Id, "recover", c.Node))
	}
	return n.element("problem:" + copyID(c))
}
