package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/engine/advice"
	"orch/engine/api"
	"orch/engine/volume/drain"
)

// volumesOn returns the volumes that have to move before a node can be retired. A cluster that doesn't record its
// volumes has none.
func volumesOn(ctx context.Context, client clients.Cluster, n *api.Node, sizes bool) ([]*api.VolumeStatus, error) {
	r, err := clients.Call(ctx, client.ListVolumes, &api.ListVolumesRequest{Node: n.Id, Sizes: sizes})
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(r.Volumes, func(v *api.VolumeStatus) bool {
		return v.Unpinned || !drain.IsTiedTo(v.Row, n)
	}), nil
}

// reportVolumesLeft names the volumes that a drain leaves on its node. If they keep tasks there, there is no point in
// waiting for the drain, so it returns an error if the command would wait.
func reportVolumesLeft(cmd *cobra.Command, client clients.Cluster, n *api.Node, wait bool) error {
	all, err := volumesOn(cmd.Context(), client, n, true)
	if connect.CodeOf(err) == connect.CodeUnimplemented { // an engine of an older version
		return nil
	}
	all = slices.DeleteFunc(all, drain.IsLeaving)
	if err != nil || len(all) == 0 {
		return err
	}
	tasks, err := clients.Call(cmd.Context(), client.ListTasks, &api.ListTasksRequest{Node: n.Id})
	if err != nil {
		return err
	}
	heldUp, list := false, ""
	for _, v := range all {
		list += "\n  " + render.SizedVolumes(v)
		if drain.IsHeldUpBy(v, tasks.Tasks) {
			heldUp = true
			list += ", used by " + strings.Join(v.Slots, ", ")
		} else if v.Unused {
			list += ", unused"
		}
	}
	list += "\n" + wayToMoveVolumes(cmd.Context(), client, n)
	if heldUp && n.Status == api.NodeUp {
		list += fmt.Sprintf("\n`orch node drain %s --stop` stops the tasks instead, as for a reboot.", n.Name)
	}
	switch {
	case heldUp && wait:
		return cli.Exit(1, fmt.Sprintf("orch: node %s is draining, but its volumes keep tasks there:%s", n.Name, list))
	case heldUp:
		return cli.Report(cmd, nil, "These volumes keep their tasks on %s:%s", n.Name, list)
	}
	return cli.Report(cmd, nil, "These volumes stay on %s:%s", n.Name, list)
}

// wayToMoveVolumes says how the volumes of a draining node get to other nodes, or what is in their way.
func wayToMoveVolumes(ctx context.Context, client clients.Cluster, n *api.Node) string {
	if n.Status != api.NodeUp {
		return "They can't move while the node is down: `orch doctor` says how to go on."
	}
	nodes, err := clients.Call(ctx, client.ListNodes, &api.ListNodesRequest{Advice: true})
	if err != nil {
		return "Cannot tell whether they can move: " + clients.Explain(err)
	}
	steps := nodes.Advice[n.Id].GetSteps()
	switch {
	case len(steps) == 0: // an older engine tries nothing
		return "`orch node drain " + n.Name + " --volumes` moves the volumes and their tasks to other nodes."
	case steps[0].Command == "":
		return "To move them with --volumes, " + advice.Text(steps...) + "."
	}
	return advice.Text(steps...) + "."
}

// moveVolumesOff moves the volumes of a node to others, one group after the other. A group that fails doesn't stop the
// next ones. A copy that nothing uses moves if it can, and otherwise stays without failing the drain.
//
// A move may take hours, which a refusal seldom outlasts: a restore or a release that was in the way has ended by then.
// So a refused volume gets another turn after the other moves, and only its last refusal is printed.
func (o *drainOptions) moveVolumesOff(cmd *cobra.Command, client clients.Cluster, n *api.Node) error {
	ctx := cmd.Context()
	tried := map[string]bool{}     // by id
	refusals := map[string]error{} // by id
	areRefusalsOld := false        // a move has run since the first of them
	isDue := func(v *api.VolumeStatus) bool { return !tried[v.Id] && refusals[v.Id] == nil }
	again := "`orch node drain " + n.Name + " --volumes`"
	for {
		all, err := volumesOn(ctx, client, n, false)
		if err != nil || len(all) == 0 {
			return err
		}
		if areRefusalsOld && !slices.ContainsFunc(all, isDue) {
			clear(refusals)
			areRefusalsOld = false
		}
		// Moves that are in progress come first, such as the one that an interrupted drain has left.
		i := slices.IndexFunc(all, func(v *api.VolumeStatus) bool { return isDue(v) && drain.IsLeaving(v) })
		if i < 0 {
			i = slices.IndexFunc(all, isDue)
		}
		if i < 0 {
			printRefusals(cmd, all, refusals)
			return reportUnmoved(cmd, n, all)
		}
		request := &api.MoveVolumeRequest{Volume: all[i].Id, From: n.Id, MaxStop: o.maxStop.Duration, Force: o.force}
		plan, err := clients.Call(ctx, client.PlanVolumeMove, request)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			refusals[request.Volume] = err
			continue
		}
		areRefusalsOld = len(refusals) > 0
		tried[request.Volume] = true
		for _, v := range plan.Volumes {
			tried[v.Id] = true
		}
		err = moveGroup(cmd, client, request, plan)
		var exit *cli.ExitError
		switch {
		case ctx.Err() != nil && errors.As(err, &exit):
			return cli.Exit(exit.Code, exit.Text+"\n"+again+" continues the drain.")
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.As(err, &exit):
			fmt.Fprintln(cmd.ErrOrStderr(), exit.Text)
		case err != nil:
			fmt.Fprintln(cmd.ErrOrStderr(), "orch: "+clients.Explain(err))
		}
	}
}

// printRefusals says why the volumes that are still on a node can't move. The refusals are by id.
func printRefusals(cmd *cobra.Command, left []*api.VolumeStatus, refusals map[string]error) {
	for _, v := range left {
		if err := refusals[v.Id]; err != nil {
			fmt.Fprintln(cmd.ErrOrStderr(), "orch: "+clients.Explain(err))
		}
	}
}

// reportUnmoved names the volumes that could not be moved off a node. It returns an error if any of them is in use.
func reportUnmoved(cmd *cobra.Command, n *api.Node, all []*api.VolumeStatus) error {
	var used []*api.VolumeStatus
	for _, v := range all {
		if !v.Unused {
			used = append(used, v)
		} else if err := cli.Report(cmd, nil, "An unused copy of %s remains on %s. Before you remove the node, "+
			"save it with `orch volume export` if you need it, and run `orch volume rm %s --node %[2]s`.",
			render.SizedVolumes(v), n.Name, v.Id); err != nil {
			return err
		}
	}
	if len(used) == 0 {
		return nil
	}
	return cli.Exit(1, fmt.Sprintf("orch: node %s still has %s %s: fix the cause above, then repeat this command",
		n.Name, cli.Plural(len(used), "volume"), render.SizedVolumes(used...)))
}

// moveGroup moves a volume with all that is tied to it.
func moveGroup(cmd *cobra.Command, client clients.Cluster, request *api.MoveVolumeRequest, plan *api.VolumeMove) error {
	move, err := render.StartVolumeMove(cmd, client, request, plan, "text")
	if err != nil || move.Operation == "" {
		return err
	}
	return render.FollowVolumeOperation(cmd, client, move.Operation, "text")
}
