package web

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"orch/builtins"
	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
)

// defaultDowntime is how long a move may stop tasks, unless the operator allows more.
const defaultDowntime = 20 * time.Second

// moveButtons returns the link to the plan of a copy's move, if it can move.
func moveButtons(cs *clusterState, c *api.VolumeStatus) []offered {
	canMove := c.Condition == api.VolumeOK || c.Condition == api.VolumeSplit
	isOnEveryNode := c.Row.GetPerNode() || c.Unpinned
	if !canMove || c.Row.Busy() || isOnEveryNode {
		return nil
	}
	return cs.offer(planButton("Move…", "move-volume", c.Id, "move", "", "from", c.Node))
}

// choice is an option of a list.
type choice struct{ Value, Text string }

// movePlan returns the page for ?move=NODE&from=NODE. Without a node, the cluster chooses one.
func (s *session) movePlan(id string, q url.Values) content {
	var planned polled[api.VolumeMove]
	request := &api.MoveVolumeRequest{Volume: id, From: q.Get("from"), To: q.Get("move")}
	return func(ctx context.Context, cs *clusterState) (*tree.Element, error) {
		m, err := planned.get(ctx, planEvery, firstWait, clients.Bind(s.client.PlanVolumeMove, request))
		plan := noPlan(pathOf("volume", id), err)
		if m != nil {
			plan = describeMove(cs, id, m).element(cs, pathOf("volume", id))
		}
		nodes := []choice{{"", "Let the cluster choose"}}
		for _, n := range cs.nodes.GetNodes() {
			if n.Name != request.From {
				nodes = append(nodes, choice{n.Name, strings.TrimSuffix(n.Name+" ("+n.Status+")", " (up)")})
			}
		}
		return pageOf(planHeading("Move "+id), element("target", "volume-target", struct {
			From, To string
			Nodes    []choice
		}{request.From, request.To, nodes}), plan), nil
	}
}

func describeMove(cs *clusterState, id string, m *api.VolumeMove) storagePlan {
	switch {
	case m.Operation != "":
		return storagePlan{Title: "The move to " + m.To + " is in progress"}
	case m.From == m.To:
		return storagePlan{Title: fmt.Sprintf("Volume %s is already on %s", id, m.To)}
	}
	p := storagePlan{Title: fmt.Sprintf("From %s to %s", m.From, m.To)}
	for _, v := range m.Volumes {
		left := "goes to the trash"
		if v.Row.GetKind() != api.VolumeManaged {
			left = "stays on " + m.From + " until you delete it"
		}
		p.Entries = append(p.Entries, planEntry{v.Id, []fact{
			{"Size", cell{Text: measuredSize(v)}},
			{"Used by", cell{Links: slotServiceLinks(cs, v.Slots)}}, {"The old copy", cell{Text: left}},
		}})
	}
	effect := "No task has to stop."
	dialog := &question{
		Title: fmt.Sprintf("Move %s from %s to %s?", id, m.From, m.To), Text: []string{effect},
		Confirm: "Start the move",
	}
	if len(m.Slots) > 0 {
		effect = "These tasks keep running while the data is copied, and then stop briefly to switch nodes: " +
			strings.Join(m.Slots, ", ") + "."
		dialog.Text = []string{effect, "If the downtime would exceed this limit, the move waits, and you can raise it."}
		dialog.Inputs = []input{maxStopInput(durationpb.New(defaultDowntime))}
	}
	p.Text = []string{effect, "If the move fails before it is committed, the data stays on " + m.From + "."}
	if m.Warning != "" {
		p.Warnings = []string{asSentence(m.Warning)}
		dialog.Text = append(dialog.Text, p.Warnings...)
	}
	p.Buttons = []button{{
		Label: "Move to " + m.To, Style: primary, Action: "move-volume",
		Fields: map[string]string{"volume": id, "from": m.From, "to": m.To, "plan": planDigest(moveIdentities(m))},
		Dialog: dialog,
	}}
	return p
}

func maxStopInput(d *durationpb.Duration) input {
	return input{Name: "max-stop", Label: "Maximum downtime, such as 45s or 2m", Value: builtins.DurationText(d)}
}

// replanMove returns the request in a form, and its present plan.
func replanMove(ctx context.Context, c clients.Cluster, f url.Values) (*api.MoveVolumeRequest, *api.VolumeMove, error) {
	var limit cli.MaxStop
	if err := limit.Set(cmp.Or(strings.TrimSpace(f.Get("max-stop")), defaultDowntime.String())); err != nil {
		return nil, nil, fmt.Errorf("invalid downtime %q: %w", f.Get("max-stop"), err)
	}
	r := &api.MoveVolumeRequest{Volume: f.Get("volume"), From: f.Get("from"), To: f.Get("to"), MaxStop: limit.Duration}
	// A plan's form names both nodes. Without them, the cluster would choose, and not the operator.
	if r.From == "" || r.To == "" {
		return nil, nil, errPlanChanged
	}
	plan, err := clients.Call(ctx, c.PlanVolumeMove, r)
	return r, plan, err
}

func moveVolume(ctx context.Context, c clients.Cluster, f url.Values) (string, error) {
	r, plan, err := replanMove(ctx, c, f)
	switch {
	case err != nil:
		return "", err
	case plan.Operation != "":
		return fmt.Sprintf("Volume %s is already moving to %s.", r.Volume, plan.To), nil
	case planDigest(moveIdentities(plan)) != f.Get("plan"):
		return "", errPlanChanged
	}
	_, err = clients.Call(ctx, c.MoveVolume, r)
	return fmt.Sprintf("Moving %s from %s to %s.", r.Volume, r.From, r.To), err
}

// limitMove changes the longest downtime of a move in progress.
func limitMove(ctx context.Context, c clients.Cluster, f url.Values) (string, error) {
	r, plan, err := replanMove(ctx, c, f)
	if err != nil {
		return "", err
	}
	// The same request starts a move if none is in progress, which an old page must not do.
	if plan.Operation == "" || plan.Operation != f.Get("operation") {
		return "", fmt.Errorf("that move of %s has ended", r.Volume)
	}
	_, err = clients.Call(ctx, c.MoveVolume, r)
	return fmt.Sprintf("The move may stop the tasks for up to %s.", builtins.DurationText(r.MaxStop)), err
}

func measuredSize(v *api.VolumeStatus) string {
	if v.Size == nil {
		return "not measured"
	}
	return sizeText(*v.Size)
}
