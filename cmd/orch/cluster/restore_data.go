package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/term"
	"orch/cmd/internal/wait"
	"orch/engine/api"
	"orch/engine/membership/datadir"
	"orch/engine/verdict"
)

// convergeTimeout is how long a restore waits for stacks whose data is back.
const convergeTimeout = 5 * time.Minute

// reportTimeout is how long it waits for the new nodes to report what they can do.
const reportTimeout = time.Minute

// recovery brings the data of a restored cluster back. It works out what is left to do from the rows and saves nothing
// itself, so running the command again continues an interrupted restore.
type recovery struct {
	cmd     *cobra.Command
	json    bool
	started time.Time // of the command
	// replacesAll means that all nodes of the backup are gone. Otherwise only the one that `host` replaces is.
	replacesAll bool
	host        string

	client   clients.Cluster
	record   *datadir.Restored
	failures map[string]string // why a volume isn't back, by the key of its row
	nodes    []*api.Node
	volumes  []*api.VolumeStatus
	stacks   []*api.StackStatus
	backedUp map[string]bool // by id of a volume

	replanned map[string]bool // by the key of a row

	refillable map[string]bool // by id of a service; see findRefillable
	emptied    []string        // ids of the replicas that this run has given up
	// recoveries has the last recovery that was seen in each row, by the row's key. The summary can't read them from
	// the rows, where a volume's next backup replaces the operation.
	recoveries map[string]*api.VolumeOperation

	lateEngines []*api.EngineStatus // that have no vote yet
}

// run recovers the volumes, and waits for the stacks. Its errors are those that end it early; summary has the others.
func (r *recovery) run(ctx context.Context, client clients.Cluster, record *datadir.Restored) error {
	r.client = client
	r.record = record
	r.failures = map[string]string{}
	r.recoveries = map[string]*api.VolumeOperation{}
	if r.json { // only the summary is JSON, so the progress goes to standard error
		out := r.cmd.OutOrStdout()
		r.cmd.SetOut(r.cmd.ErrOrStderr())
		defer r.cmd.SetOut(out)
	}
	r.say("Restored the cluster's state of %s.", age(record.TakenAt))
	for _, step := range []func(context.Context) error{
		r.awaitNodes, r.recoverVolumes, r.removeLeftNodes, r.awaitStacks, r.spread, r.awaitVoters,
	} {
		err := step(ctx)
		if ctx.Err() != nil {
			return cli.Exit(1, "orch: interrupted: run the same command again to continue the restore")
		}
		if err != nil {
			return fmt.Errorf("%s\nRun the same command again to continue the restore", clients.Explain(err))
		}
	}
	return nil
}

func (r *recovery) say(format string, args ...any) {
	fmt.Fprintln(r.cmd.OutOrStdout(), term.Line(fmt.Sprintf(format, args...)))
}

// refresh fetches the nodes, volumes and stacks.
func (r *recovery) refresh(ctx context.Context) error {
	nodes, err := clients.Call(ctx, r.client.ListNodes, &api.ListNodesRequest{})
	if err != nil {
		return err
	}
	volumes, err := clients.Call(ctx, r.client.ListVolumes, &api.ListVolumesRequest{})
	if err != nil {
		return err
	}
	stacks, err := clients.Call(ctx, r.client.ListStacks, &api.ListStacksRequest{})
	if err != nil {
		return err
	}
	r.nodes, r.stacks = nodes.Nodes, stacks.Stacks
	r.volumes = slices.DeleteFunc(volumes.Volumes, func(v *api.VolumeStatus) bool { return v.Row == nil })
	for _, v := range r.volumes {
		op := v.Row.Operation
		// A recovery from before the backup is part of the restored state, and not of this restore.
		if op.GetKind() == api.OperationRecover && op.StartedAt.AsTime().After(r.record.TakenAt) {
			r.recoveries[v.Row.Key()] = op
		}
	}
	return nil
}

// await refreshes until isDone returns true or the time is up, which is no error: the summary says what is missing.
func (r *recovery) await(ctx context.Context, timeout time.Duration, isDone func() bool) error {
	var err error
	_ = wait.For(ctx, timeout, 300*time.Millisecond, func(context.Context) bool {
		err = r.refresh(ctx)
		return err == nil && isDone()
	})
	return err
}

// awaitNodes waits until the new nodes can take volumes. On a busy host, a node is up before it has reported its
// runtimes and its restic, and a recovery would be refused for the lack of them.
func (r *recovery) awaitNodes(ctx context.Context) error {
	return r.await(ctx, reportTimeout, func() bool {
		if r.findBackups(ctx) != nil {
			return false
		}
		needsRestic := slices.ContainsFunc(r.volumes, func(v *api.VolumeStatus) bool { return r.backedUp[v.Id] })
		for _, n := range r.nodes {
			if r.record.Node(n.Id) != nil {
				continue // a node from the backup, which may never return
			}
			if n.Status != api.NodeUp || len(n.Facts.GetRuntimes()) == 0 {
				return false
			}
			if needsRestic && n.Facts.GetRestic() == "" {
				return false
			}
		}
		return true
	})
}

// awaitVoters waits until the new engines have copied the images, which gives them their votes.
func (r *recovery) awaitVoters(ctx context.Context) error {
	return r.await(ctx, convergeTimeout, func() bool {
		info, err := clients.Call(ctx, r.client.Info, &api.InfoRequest{})
		if err != nil {
			return false
		}
		late := slices.DeleteFunc(info.Engines, func(e *api.EngineStatus) bool {
			return e.State == api.EngineLeader || e.State == api.EngineVoter
		})
		if len(late) > 0 && len(r.lateEngines) == 0 {
			r.say("Waiting for the other engines to catch up.")
		}
		r.lateEngines = late
		return len(late) == 0
	})
}

// isGone reports whether this restore says that a node is gone for good.
func (r *recovery) isGone(id string) bool {
	former := r.record.Node(id)
	if former == nil {
		return false // it isn't in the backup
	}
	// A single host replaces the node with its name or, under any name, the backup's only node.
	return r.replacesAll || former.Name == r.host || len(r.record.Nodes) == 1
}

// findBackups notes which volumes have a backup.
func (r *recovery) findBackups(ctx context.Context) error {
	backups, err := clients.Call(ctx, r.client.ListBackups, &api.ListBackupsRequest{})
	if err != nil {
		return err
	}
	r.backedUp = map[string]bool{}
	for _, s := range backups.Statuses {
		r.backedUp[s.Subject] = r.backedUp[s.Subject] || s.Last != nil
	}
	return nil
}

// recoverVolumes starts to recover all volumes of nodes that are gone, and then follows each operation.
func (r *recovery) recoverVolumes(ctx context.Context) error {
	if err := cmp.Or(r.refresh(ctx), r.findBackups(ctx), r.findRefillable(ctx)); err != nil {
		return err
	}
	tried := map[string]bool{}    // by the key of a row
	followed := map[string]bool{} // by the id of an operation
	shouldStart := func(v *api.VolumeStatus) bool { return !tried[v.Row.Key()] && r.needsRecovery(v) }
	r.replanned = map[string]bool{}
	// Each round takes one step and reads the rows again, as a recovery also covers the volumes that are tied to it.
	for {
		if err := r.refresh(ctx); err != nil {
			return err
		}
		if i := slices.IndexFunc(r.volumes, r.mayStartEmpty); i >= 0 {
			r.startEmpty(ctx, r.volumes[i].Row)
			continue
		}
		if i := slices.IndexFunc(r.volumes, r.shouldReplan); i >= 0 {
			row := r.volumes[i].Row
			r.say("%s", render.FallenShortText(row))
			r.replanned[row.Key()] = true
			tried[row.Key()] = false
			continue
		}
		if i := slices.IndexFunc(r.volumes, shouldStart); i >= 0 {
			row := r.volumes[i].Row
			tried[row.Key()] = true
			if err := r.start(ctx, row); err != nil {
				r.failures[row.Key()] = clients.Explain(err)
			}
			continue
		}
		if slices.ContainsFunc(r.volumes, r.isUnsavedReplica) && slices.ContainsFunc(r.volumes, r.isRestoring) {
			// Following a recovery would wait until its task is ready, for which it may need the other replicas.
			r.awaitReplicaBackups(ctx)
			continue
		}
		op := r.nextToFollow(followed)
		if op == nil {
			return nil
		}
		followed[op.Id] = true
		// If this recovery fails, its volumes are lost again, and shouldStart must not retry it for each of them.
		for _, key := range op.Rows {
			tried[key] = true
		}
		// A failed recovery doesn't stop the others. Its rows keep the reason for the summary.
		err := render.FollowVolumeOperation(r.cmd, r.client, op.Id, "text")
		if exit, ok := errors.AsType[*cli.ExitError](err); ok && ctx.Err() == nil {
			r.reportFailure(ctx, op.Id, exit.Text)
		} else if err != nil {
			return err
		}
	}
}

func (r *recovery) shouldReplan(v *api.VolumeStatus) bool {
	return !r.replanned[v.Row.Key()] && render.HasFallenShort(v.Row.Operation)
}

// reportFailure prints why a recovery has failed, unless it gets another plan: its advice would then only mislead.
func (r *recovery) reportFailure(ctx context.Context, operation, text string) {
	_ = r.refresh(ctx) // if the error lasts, the next refresh returns it
	isReplanned := func(v *api.VolumeStatus) bool { return v.Row.Operation.GetId() == operation && r.shouldReplan(v) }
	if !slices.ContainsFunc(r.volumes, isReplanned) {
		fmt.Fprintln(r.cmd.ErrOrStderr(), text)
	}
}

// nextToFollow returns a recovery in progress whose id isn't among the followed ones, or nil. Replays come first: they
// may need a second plan, and the tasks of the other recoveries may wait for their databases.
func (r *recovery) nextToFollow(followed map[string]bool) (next *api.VolumeOperation) {
	for _, v := range r.volumes {
		op := v.Row.Operation
		if !v.Row.Busy() || op.Kind != api.OperationRecover || followed[op.Id] {
			continue
		}
		if op.Replay != nil {
			return op
		}
		next = cmp.Or(next, op)
	}
	return next
}

// needsRecovery reports whether a lost volume has to come back from its backup, and nothing is at work on it yet.
func (r *recovery) needsRecovery(v *api.VolumeStatus) bool {
	if !r.isLost(v) || !r.backedUp[v.Id] {
		return false
	}
	return !v.Row.Busy() && !r.hasSurvivor(v)
}

func (r *recovery) isRestoring(v *api.VolumeStatus) bool { return r.isLost(v) && v.Row.Busy() }

// awaitReplicaBackups waits until a replica may start empty, or no more backups are being restored.
func (r *recovery) awaitReplicaBackups(ctx context.Context) {
	r.say("Waiting for the backups, before the other replicas start empty.")
	isDone := func() bool {
		return slices.ContainsFunc(r.volumes, r.mayStartEmpty) || !slices.ContainsFunc(r.volumes, r.isRestoring)
	}
	_ = r.await(ctx, convergeTimeout, isDone) // if the error lasts, the next refresh returns it
}

// start starts to recover a volume with all that is tied to it. The engine prefers the successor of its node.
func (r *recovery) start(ctx context.Context, row *api.Volume) error {
	request := &api.RestoreVolumeRequest{Volume: row.Id, From: row.NodeName, Recover: true}
	started, err := clients.Call(ctx, r.client.RestoreVolume, request)
	if err != nil {
		return err
	}
	for _, v := range started.Volumes {
		if v.Replay != nil {
			r.say("Recovering volume %s on %s from its archive %s, up to %s.",
				v.Id, started.Move.GetTo(), v.Replay.History, render.ReplayGoal(v.Replay))
			continue
		}
		r.say("Recovering volume %s on %s from its backup of %s.",
			v.Id, started.Move.GetTo(), age(v.Backup.GetTakenAt().AsTime()))
	}
	for _, warning := range started.Warnings {
		fmt.Fprint(r.cmd.OutOrStdout(), render.RestoreWarning(warning))
	}
	return nil
}

// removeLeftNodes removes the backup's nodes that haven't come back. There are such nodes if `orch bootstrap --restore`
// continues what `orch cluster restore` has begun: that command keeps the workers, as they may reconnect.
func (r *recovery) removeLeftNodes(ctx context.Context) error {
	for _, n := range r.nodes {
		if !r.replacesAll || r.record.Node(n.Id) == nil || n.Status == api.NodeUp {
			continue
		}
		if _, err := clients.Call(ctx, r.client.DeleteNode, &api.DeleteNodeRequest{Node: n.Id}); err != nil {
			r.say("Warning: the old node %s stays: %s", n.Name, clients.Explain(err))
		}
	}
	return nil
}

// awaitStacks waits for the stacks that have their data.
func (r *recovery) awaitStacks(ctx context.Context) error {
	said := map[string]bool{}
	return r.await(ctx, convergeTimeout, func() bool {
		done := true
		for _, s := range r.stacks {
			svc := lateService(s)
			if svc == nil || hasFailed(svc) || r.lacksData(s.Stack) {
				continue
			}
			if text := fmt.Sprintf("Waiting for %s/%s: %s", s.Stack, svc.Name, whyLate(s, svc)); !said[text] {
				said[text] = true
				r.say("%s", text)
			}
			done = false
		}
		return done
	})
}

// lateService returns a service that keeps a stack from being back, if possible one that may still get there, or nil.
func lateService(s *api.StackStatus) (found *api.ServiceStatus) {
	if s.Stopped || s.Removed {
		return nil
	}
	for _, svc := range s.Services {
		if verdict.RunsAsDeclared(svc) != verdict.GoalMet && (found == nil || hasFailed(found)) {
			found = svc
		}
	}
	return found
}

func hasFailed(svc *api.ServiceStatus) bool { return verdict.RunsAsDeclared(svc) == verdict.GoalFailed }

func (r *recovery) lacksData(stack string) bool {
	return slices.ContainsFunc(r.volumes, func(v *api.VolumeStatus) bool {
		return v.Row.Stack() == stack && v.Problem != "" && len(v.Slots) > 0
	})
}

// spread moves tasks off the first host, which got them all while it was alone.
func (r *recovery) spread(ctx context.Context) error {
	isCrowded := func() bool {
		return slices.ContainsFunc(r.stacks, func(s *api.StackStatus) bool {
			return slices.ContainsFunc(s.Services, func(svc *api.ServiceStatus) bool { return svc.OnlyNode != "" })
		})
	}
	if !r.replacesAll || len(r.nodes) < 2 {
		return nil
	}
	// If the command is repeated long after the restore, it only moves tasks while a service is still on one node.
	if !isCrowded() && time.Since(r.record.At) > time.Hour {
		return nil
	}
	moved, err := clients.Call(ctx, r.client.Rebalance, &api.RebalanceRequest{})
	if err != nil || len(moved.Moves) == 0 {
		return err
	}
	r.say("Moving %s to spread them over the nodes.", cli.Counted(len(moved.Moves), "task"))
	if err := r.await(ctx, time.Minute, func() bool { return !isCrowded() }); err != nil {
		return err
	}
	return r.awaitStacks(ctx)
}
