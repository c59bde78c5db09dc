package manage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/term"
	"orch/engine/api"
)

// nodeRecovery is the plan of `orch volume recover --from NODE`.
type nodeRecovery struct {
	requests []*api.RestoreVolumeRequest
	plans    []*api.VolumeRestore // of those requests
	replicas []*api.Volume        // that their peers fill again
	delayed  []*api.Volume        // replicas that can't be given up yet, because the node has only just gone down
	running  []string             // ids of earlier recoveries that have switched the data, and wait for tasks
	unused   []string             // ids of those that no service needs, which stay
	problems []string             // why other volumes don't come back
}

// errRecovered means that an earlier command has brought back all that a node has lost.
var errRecovered = errors.New("its volumes are recovered already")

// wasRecovered reports whether a recovery has replaced a copy on a node, and no service needs another one that is out
// of reach there. This tells a repeated command from one that names the wrong node.
func wasRecovered(ctx context.Context, client clients.Cluster, live []*api.VolumeStatus, node string) bool {
	isRecovery := map[string]bool{} // by the ids of operations
	for _, v := range live {
		if isLostOn(v, node) && !v.Unused && !v.Unpinned {
			return false
		}
		if op := v.Row.GetOperation(); op.GetKind() == api.OperationRecover {
			isRecovery[op.Id] = true
		}
	}
	trash, err := clients.Call(ctx, client.ListVolumes, &api.ListVolumesRequest{Trash: true})
	return err == nil && slices.ContainsFunc(trash.Volumes, func(v *api.VolumeStatus) bool {
		if !isOnNode(v, node) {
			return false
		}
		isRefilled := v.Replica && v.Row.GetTrash().GetOperation() == "" // from its peers, which takes no operation
		return isRefilled || isRecovery[v.Row.GetTrash().GetOperation()]
	})
}

// committedRecoveries returns the ids of the recoveries from a node that are still in progress, although their volumes
// have left it.
func committedRecoveries(
	ctx context.Context, client clients.Cluster, live []*api.VolumeStatus, node string,
) (ids []string, err error) {
	isRunning := map[string]bool{} // by the ids of operations
	for _, v := range live {
		if op := v.Row.GetOperation(); op.GetKind() == api.OperationRecover && v.Row.Busy() {
			isRunning[op.Id] = true
		}
	}
	if len(isRunning) == 0 {
		return nil, nil
	}
	trash, err := clients.Call(ctx, client.ListVolumes, &api.ListVolumesRequest{Trash: true})
	for _, v := range trash.GetVolumes() {
		id := v.Row.GetTrash().GetOperation()
		if isOnNode(v, node) && isRunning[id] && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids, err
}

// planNode works out how each lost volume of the node comes back.
func (o *restoreOptions) planNode(ctx context.Context, client clients.Cluster) (n nodeRecovery, err error) {
	list, err := clients.Call(ctx, client.ListVolumes, &api.ListVolumesRequest{})
	if err != nil {
		return n, err
	}
	var lost []*api.VolumeStatus
	for _, v := range list.Volumes {
		// An unpinned volume has the same content on every node, so nothing was lost with this one.
		if !isLostOn(v, o.from) || v.Unpinned {
			continue
		}
		switch {
		case v.Unused:
			n.unused = append(n.unused, v.Id)
		case v.Problem != "":
			lost = append(lost, v)
		}
	}
	if n.running, err = committedRecoveries(ctx, client, list.Volumes, o.from); err != nil {
		return n, err
	}
	if len(lost) == 0 && len(n.running) > 0 {
		return n, nil
	}
	if len(lost) == 0 && wasRecovered(ctx, client, list.Volumes, o.from) {
		return n, errRecovered
	}
	if err := checkNodeIsKnown(ctx, client, list.Volumes, o.from); err != nil {
		return n, err
	}
	if len(lost) == 0 {
		return n, fmt.Errorf("node %q has no lost volume that a service needs; `orch volume ls` shows the volumes",
			o.from)
	}
	hasChoice := !o.at.IsZero() || o.node != "" // NotFound may then be about --at or --node
	var planned []string                        // keys of rows; a plan also covers the volumes that are tied to its own
	for _, v := range lost {
		if slices.Contains(planned, v.Row.Key()) {
			continue
		}
		// A replica's peers have newer data than its backup, so that is only used if the cluster refuses to abandon it.
		var refusal error
		if v.Replica {
			refusal = abandonCopy(ctx, client, v.Row, abandonOptions{dryRun: true})
			if refusal == nil {
				n.replicas = append(n.replicas, v.Row)
				continue
			}
		}
		request := &api.RestoreVolumeRequest{
			Volume: v.Id, From: v.Node, At: o.at.Timestamp(), Node: o.node, Recover: true,
		}
		plan, err := clients.Call(ctx, client.PlanVolumeRestore, request)
		switch {
		case err == nil:
			n.requests = append(n.requests, request)
			n.plans = append(n.plans, plan)
			planned = append(planned, plan.Move.Volumes[0].Row.Operation.Rows...)
		case refusal != nil && !o.detach && hasJustGoneDown(ctx, client, v.Row.NodeId):
			n.delayed = append(n.delayed, v.Row)
		case refusal == nil && connect.CodeOf(err) == connect.CodeNotFound && !hasChoice:
			n.problems = append(n.problems, fmt.Sprintf("volume %q has no backup: %s", v.Id, v.Advice))
		default:
			n.problems = append(n.problems, clients.Explain(cmp.Or(refusal, err)))
		}
	}
	return n, nil
}

// recoverNode brings back all that a lost node held. A volume that can't come back doesn't hold up the others.
func (o *restoreOptions) recoverNode(cmd *cobra.Command, client clients.Cluster) error {
	ctx, out := cmd.Context(), o.planOutput(cmd)
	n, err := o.planNode(ctx, client)
	if errors.Is(err, errRecovered) {
		fmt.Fprintf(out, "Nothing to recover: the lost volumes of %s that services need are already back.\n", o.from)
		return nil
	}
	if err != nil {
		return err
	}
	o.printPlans(cmd, n.plans...)
	if o.node == "" && n.hasSharedTarget() {
		fmt.Fprintln(out, "If a node has no room for all of these, the later ones go to another node that has.")
	}
	for _, row := range n.replicas {
		fmt.Fprintf(out, "Volume %s starts empty, and its service fills it from its other replicas.\n", row.Id)
	}
	for _, row := range n.delayed {
		fmt.Fprintf(out, "Volume %s starts empty once %s has been down for two minutes, if another replica is ready "+
			"to fill it.\n", row.Id, o.from)
	}
	isNew := func(p *api.VolumeRestore) bool { return p.Move.Operation == "" }
	if len(n.replicas)+len(n.delayed) > 0 || slices.ContainsFunc(n.plans, isNew) {
		for _, problem := range n.problems {
			fmt.Fprintln(out, "Warning: "+term.Line(problem))
		}
		if err := cli.Confirm(cmd, o.yes, "Recover these volumes of "+o.from+"?"); err != nil {
			return err
		}
	}
	for _, row := range n.replicas {
		n.noteError(abandonCopy(ctx, client, row, abandonOptions{}))
	}
	started := n.start(ctx, client, out) // all of them before any is followed: a task may need another one's data
	// A task may also need one of the delayed replicas.
	delayed := make(chan []error)
	go func() { delayed <- abandonWhenSafe(ctx, client, n.delayed) }()
	for _, restore := range replaysFirst(started) {
		n.noteError(o.follow(cmd, client, restore)) // after an interrupt, each says that it continues
	}
	for _, id := range n.running {
		fmt.Fprintf(out, "An earlier recovery from %s is still waiting for its tasks.\n", o.from)
		if !o.detach {
			n.noteError(render.FollowVolumeOperation(cmd, client, id, o.output))
		}
	}
	if len(n.delayed) > 0 && ctx.Err() == nil {
		fmt.Fprintf(out, "Waiting until the replicas of %s can be replaced, for about two minutes at most.\n", o.from)
	}
	for _, err := range <-delayed {
		n.noteError(err)
	}
	if len(n.problems) > 0 {
		return cli.Exit(1, "orch: "+strings.Join(n.problems, "\norch: "))
	}
	if o.detach {
		return nil
	}
	if len(n.replicas)+len(n.delayed) > 0 {
		fmt.Fprintln(out, "The replicas are only filled once their tasks have a node, which may take a new server: "+
			"see `orch ps`.")
	}
	summary := "The volumes of " + o.from + " are back"
	removal := "run `orch node rm " + o.from + "`"
	if len(n.unused) > 0 {
		summary += ", except for those that no service uses: " + strings.Join(n.unused, ", ")
		removal = "`orch node rm " + o.from + " --abandon-volumes` gives them up"
	}
	if isNodeDown(ctx, client, o.from) { // otherwise it has only lost its data, or has been removed already
		summary += ". If its host is gone for good, " + removal
	}
	fmt.Fprintln(out, summary+".")
	return nil
}

// start starts the plans, and returns those that have started.
func (n *nodeRecovery) start(ctx context.Context, client clients.Cluster, out io.Writer) []*api.VolumeRestore {
	// An archive that was lost with its database comes last, and the cluster chooses its node again. Only then does it
	// know where the database goes, and can keep the two apart.
	var first, archives []int
	for i, request := range n.requests {
		if n.replaysFrom(request.Volume) {
			archives = append(archives, i)
		} else {
			first = append(first, i)
		}
	}
	var started []*api.VolumeRestore
	for _, i := range slices.Concat(first, archives) {
		request, planned := n.requests[i], n.plans[i].Move.To
		kind := "Volume"
		if slices.Contains(archives, i) {
			kind = "The archive"
		} else if request.Node == "" && canRecoverOn(ctx, client, request, planned) {
			// Each plan was made as if it were the only one, so those that have started may have taken its room.
			request.Node = planned
		}
		restore, err := startPlan(ctx, client, request, n.plans[i])
		if err != nil {
			n.noteError(err)
			continue
		}
		if restore.Move.To != planned {
			fmt.Fprintf(out, "%s %s goes to %s instead.\n", kind, request.Volume, restore.Move.To)
		}
		started = append(started, restore)
	}
	return started
}

// canRecoverOn reports whether the cluster would accept a recovery for a node.
func canRecoverOn(ctx context.Context, client clients.Cluster, request *api.RestoreVolumeRequest, node string) bool {
	request = proto.CloneOf(request)
	request.Node = node
	_, err := clients.Call(ctx, client.PlanVolumeRestore, request)
	return err == nil
}

// hasSharedTarget reports whether several plans are for one node.
func (n *nodeRecovery) hasSharedTarget() bool {
	isTarget := map[string]bool{}
	for _, plan := range n.plans {
		if isTarget[plan.Move.To] {
			return true
		}
		isTarget[plan.Move.To] = true
	}
	return false
}

// replaysFirst returns recoveries in the order in which to follow them. A replay may need a second plan, and the tasks
// of the others may wait for its database.
func replaysFirst(all []*api.VolumeRestore) []*api.VolumeRestore {
	var replays, others []*api.VolumeRestore
	for _, restore := range all {
		if render.HasReplay(restore) {
			replays = append(replays, restore)
		} else {
			others = append(others, restore)
		}
	}
	return slices.Concat(replays, others)
}

// replaysFrom reports whether a volume is the history that one of the plans replays.
func (n *nodeRecovery) replaysFrom(volume string) bool {
	for _, plan := range n.plans {
		for _, v := range plan.Volumes {
			if v.Replay.GetHistory() == volume {
				return true
			}
		}
	}
	return false
}

// noteError adds an error to the problems, unless it is nil.
func (n *nodeRecovery) noteError(err error) {
	if exit, ok := errors.AsType[*cli.ExitError](err); ok {
		n.problems = append(n.problems, strings.TrimPrefix(exit.Text, "orch: "))
	} else if err != nil {
		n.problems = append(n.problems, clients.Explain(err))
	}
}
