package web

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/volume/drain"
)

var nodeActions = map[string]action{
	"drain-node":    setAvailability(api.NodeDrain, "Draining node %s."),
	"pause-node":    setAvailability(api.NodePause, "Node %s is paused. It keeps its tasks, but gets no new ones."),
	"activate-node": setAvailability(api.NodeActive, "Node %s accepts new tasks again."),
}

func setAvailability(availability, done string) action {
	return func(ctx context.Context, c clients.Cluster, f url.Values) (string, error) {
		request := &api.UpdateNodeRequest{Node: f.Get("node"), Availability: availability}
		_, err := clients.Call(ctx, c.UpdateNode, request)
		return fmt.Sprintf(done, f.Get("node")), err
	}
}

// nodeButtons returns the changes of availability that the operator can make to a node with these tasks.
func (s *clusterState) nodeButtons(n *api.Node, tasks []*api.Task, volumes *listedVolumes) []offered {
	fields := map[string]string{"node": n.Name}
	activate := button{Label: "Activate", Title: "Accept new tasks again", Action: "activate-node", Fields: fields}
	if n.Availability == api.NodeDrain {
		return s.offer(activate)
	}
	drainButton := button{Label: "Drain", Style: danger, Action: "drain-node", Fields: fields, Dialog: &question{
		Title: "Drain node " + n.Name + "?", Text: s.drainEffects(n, tasks, volumes), Confirm: "Drain",
	}}
	if n.Availability == api.NodePause {
		return s.offer(activate, drainButton)
	}
	pause := button{Label: "Pause", Title: "Place no new tasks here", Action: "pause-node", Fields: fields}
	return s.offer(pause, drainButton)
}

// drainEffects says what a drain would do to the tasks of a node.
func (s *clusterState) drainEffects(n *api.Node, tasks []*api.Task, volumes *listedVolumes) (text []string) {
	var tied, tiedSlots []string
	for _, v := range volumes.response.GetVolumes() {
		if drain.IsTiedTo(v.Row, n) && drain.IsHeldUpBy(v, tasks) {
			tied = append(tied, v.Id)
			tiedSlots = append(tiedSlots, v.Slots...)
		}
	}
	var moving, staying, stopping, finishing []string
	for _, t := range tasks {
		switch {
		case t.Desired == api.TaskDesired_TASK_DESIRED_STOP:
			continue // it stops with or without the drain
		case t.Run > 0:
			finishing = append(finishing, t.SlotId)
		case s.service(t.ServiceId).GetMode() == api.ModeGlobal:
			stopping = append(stopping, t.SlotId)
		case slices.Contains(tiedSlots, t.SlotId):
			staying = append(staying, t.SlotId)
		default:
			moving = append(moving, t.SlotId)
		}
	}
	add := func(slots []string, effect, more string) {
		if len(slots) > 0 {
			count := cli.Counted(len(slots), "task")
			text = append(text, strings.TrimSpace(fmt.Sprintf("%s %s: %s. %s", count, effect, someIDs(slots), more)))
		}
	}
	hasTarget := slices.ContainsFunc(s.nodes.Nodes, func(other *api.Node) bool {
		return other.Id != n.Id && other.Status == api.NodeUp && other.Availability == api.NodeActive
	})
	if hasTarget {
		add(moving, "will move to other nodes", "A task stays for as long as no other node has room for it.")
	} else {
		add(moving, "can't move, because no other node is active", "")
	}
	add(staying, "can't move", "To empty the node, also move these volumes: "+someIDs(tied)+".")
	if ids := drain.Sleepers(s.stacks, n.Name); len(ids) > 0 {
		text = append(text, "These sleeping services can't move, and will still wake here: "+someIDs(ids)+".")
	}
	add(stopping, "will stop, because global services don't move", "")
	add(finishing, "will keep running until the job finishes", "")
	if volumes.err != nil {
		why := clients.Explain(volumes.err)
		text = append(text, "Tasks with volumes will stay, but the volumes can't be listed: "+why)
	}
	return append(text, "Until you activate it, the node gets no tasks and fails load balancer health checks.")
}
