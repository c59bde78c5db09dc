package dispatch

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
)

// sentBackups has the rows from which a session made its last orders for backups. An order tells a node to work on one
// backup run, and each message lists all of the node's orders.
type sentBackups struct {
	hasSent bool
	runs    []*api.BackupRun
	targets []*api.BackupTarget // of each run
}

// update returns the orders that bring the agent of a node up to date with a view, or nil if it is. A node without runs
// gets none, unless it has reported on backups: then it knows of runs from an earlier session.
func (sent *sentBackups) update(d *Dispatcher, v state.View, node string, hasReported bool) *api.BackupOrders {
	runs := v.BackupRunsAt(node)
	var targets []*api.BackupTarget
	for _, run := range runs {
		targets = append(targets, v.BackupTarget(run.Target))
	}
	// Comparing pointers is enough, because a row that changes is replaced.
	isUnchanged := slices.Equal(runs, sent.runs) && slices.Equal(targets, sent.targets)
	mayHaveOldOrders := hasReported && !sent.hasSent
	if isUnchanged && !mayHaveOldOrders {
		return nil
	}
	*sent = sentBackups{hasSent: true, runs: runs, targets: targets}
	orders := &api.BackupOrders{Index: v.Index()}
	for i, run := range runs {
		o, err := d.backupOrder(v, run, targets[i])
		if err != nil {
			o = &api.BackupOrder{Run: run, Error: err.Error()} // the node's other runs still go ahead
		}
		orders.Orders = append(orders.Orders, o)
	}
	return orders
}

// knowsReadOnly is the command set since which agents obey BackupRepository.read_only.
const knowsReadOnly = 12

// backupOrder returns all that a node needs for a run. Its password opens no other subject's repository.
func (d *Dispatcher) backupOrder(v state.View, run *api.BackupRun, t *api.BackupTarget) (*api.BackupOrder, error) {
	o := &api.BackupOrder{Run: run}
	if run.Kind == api.RunSnapshot {
		return o, nil // a volume snapshot stays on its node, so it needs no target
	}
	if t == nil {
		return nil, fmt.Errorf("there is no backup target %q; `orch backup target ls` lists them", run.Target)
	}
	// A target is read-only in a cluster that rehearses a restore, because the real cluster still uses it.
	if t.ReadOnly && v.Node(run.NodeId).GetFacts().GetCommandSet() < knowsReadOnly {
		return nil, fmt.Errorf("node %q runs an older orch, which would write to the target during a rehearsal: "+
			"upgrade it", run.NodeName)
	}
	if dump := run.Spec.GetDump(); len(dump) > 0 {
		o.Run = proto.CloneOf(run)
		o.Run.Spec.Dump = currentPreset(dump, presetOptions{})
	}
	var err error
	if o.Repository, err = d.Repository(t, run.Subject); err != nil {
		return nil, err
	}
	o.Repository.HasBackups = v.HasBackupsOnTarget(run.Subject, t.Name)
	err = builder{v, d.Open, d.Logger}.addScratchTasks(o)
	return o, err
}
