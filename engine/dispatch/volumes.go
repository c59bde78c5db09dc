package dispatch

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/loop"
	"orch/engine/state"
	"orch/engine/volume"
	"orch/internal/wake"
)

// The state has a row for each copy of a volume. This file keeps rows and disks in step, in both directions. An agent
// gets all rows that concern its node, which are called its orders. It reports which volumes its disk holds, and
// volume.Observe turns each report into changes of the rows.
//
// A cluster that was created by an older orch only starts to record volumes once all of its engines are upgraded.

// ordersVolumes reports whether a cluster records volumes, or soon will because all of its engines can. The welcome
// says so, and the agent then deletes no volume on its own. "Soon" counts because agents reconnect right after the
// upgrade of the last engine, before the recording has begun.
func ordersVolumes(v state.View) bool {
	return v.Cluster().GetVolumesRecorded() || !slices.ContainsFunc(v.Engines(), func(n *api.Node) bool {
		return n.GetFacts().GetCommandSet() < state.RecordsVolumes
	})
}

// sentVolumes is the rows that a session has sent.
type sentVolumes struct {
	hasSent bool // it has sent orders
	rows    []*api.Volume
}

// update returns the orders that bring the agent of a node up to date with a view, or nil if it is.
func (sent *sentVolumes) update(v state.View, node string) *api.VolumeOrders {
	if !v.Cluster().GetVolumesRecorded() {
		return nil
	}
	rows := v.VolumesAt(node)
	if sent.hasSent && slices.Equal(rows, sent.rows) { // a row that changes is replaced
		return nil
	}
	sent.hasSent, sent.rows = true, rows
	return &api.VolumeOrders{Index: v.Index(), Volumes: rows}
}

// takeVolumeReport takes a session's report on volumes, unless a newer session has replaced it.
func (d *Dispatcher) takeVolumeReport(s *session, report *api.VolumeReport) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.sessions[s.node] == s {
		d.volumeReports.put(s.node, report)
	}
}

// volumeReports turns what nodes report about their volumes into changes of the rows. It keeps each node's newest
// report, and sessions never wait for it.
type volumeReports struct {
	hasWork wake.Signal

	mu          sync.Mutex
	reports     map[string]*api.VolumeReport // by node id
	unevaluated map[string]bool              // by node id
}

// put replaces the report of a node.
func (r *volumeReports) put(node string, report *api.VolumeReport) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.reports == nil {
		r.reports, r.unevaluated = map[string]*api.VolumeReport{}, map[string]bool{}
	}
	r.reports[node] = report
	r.unevaluated[node] = true
	r.hasWork.Set()
}

func (r *volumeReports) forget(node string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.reports, node)
}

// reevaluateAll has the reports of all nodes that hold volumes evaluated again. The same report can have another result
// once a node is gone: see mayStrandVolumes.
func (r *volumeReports) reevaluateAll() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for node, report := range r.reports {
		if len(report.Held) > 0 {
			r.unevaluated[node] = true
		}
	}
	r.hasWork.Set()
}

// takeUnevaluated returns the nodes whose reports are unevaluated, and clears that mark.
func (r *volumeReports) takeUnevaluated() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	defer clear(r.unevaluated)
	return slices.Collect(maps.Keys(r.unevaluated))
}

// retry marks the reports of nodes as unevaluated again.
func (r *volumeReports) retry(nodes []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, node := range nodes {
		r.unevaluated[node] = true
	}
	r.hasWork.Set()
}

// rowsPerEntry is about the most rows in one log entry.
const rowsPerEntry = 500

// run evaluates reports until ctx ends.
func (r *volumeReports) run(ctx context.Context, store loop.Store, log *slog.Logger) {
	r.hasWork.Each(ctx, func() { r.evaluate(ctx, store, log) })
}

// evaluate commits the changes that follow from the unevaluated reports, in few log entries.
func (r *volumeReports) evaluate(ctx context.Context, store loop.Store, log *slog.Logger) {
	nodes := r.takeUnevaluated()
	isOneByOne := false // each node with changed rows gets its own entry
	needsRetry := false
	for len(nodes) > 0 && ctx.Err() == nil {
		maxRows := rowsPerEntry
		if isOneByOne {
			maxRows = 1
		}
		change, covered := r.mergeChanges(store.View(), nodes, maxRows)
		err := proposeVolumes(ctx, store, change)
		_, isRefused := errors.AsType[*state.Refusal](err)
		switch {
		case isRefused && !isOneByOne:
			isOneByOne = true // so that the node whose report is refused doesn't hold up the others
			continue
		case isFinalRefusal(err):
			// All rows of this entry are from its last node. The same report would only be refused again.
			log.Error("cannot record the volumes of a node", "node", nodes[covered-1], "error", err)
		case err != nil: // a row has changed meanwhile, or the log can't commit right now
			needsRetry = true
			r.retry(nodes[:covered])
		}
		nodes = nodes[covered:]
	}
	if needsRetry {
		wake.Sleep(ctx, retryPause)
	}
}

// proposeVolumes commits a change, unless it is empty. Reported marks nodes' first reports, and needs no rows.
func proposeVolumes(ctx context.Context, store loop.Store, change *api.ChangeVolumes) error {
	if len(change.Put)+len(change.Delete)+len(change.Reported) == 0 {
		return nil
	}
	_, err := store.Propose(ctx, &api.Command{
		Time: timestamppb.Now(), Kind: &api.Command_ChangeVolumes{ChangeVolumes: change},
	})
	return err
}

// mergeChanges merges the changes that follow from the reports of nodes, in their order, until it has maxRows rows. It
// also returns how many of the nodes it has covered, which is at least one.
func (r *volumeReports) mergeChanges(v state.View, nodes []string, maxRows int) (all *api.ChangeVolumes, covered int) {
	all = &api.ChangeVolumes{}
	changed := map[string]bool{} // by the key of the row
	for i, node := range nodes {
		if len(changed) >= maxRows {
			return all, i
		}
		r.mu.Lock()
		report := r.reports[node]
		r.mu.Unlock()
		if report == nil || v.Node(node) == nil || !v.Cluster().GetVolumesRecorded() {
			continue // its session has ended, it was removed, or there are no rows to change yet
		}
		c := volume.Observe(v, node, report, time.Now())
		rows := slices.Concat(c.GetPut(), c.GetDelete())
		if slices.ContainsFunc(rows, func(row *api.Volume) bool { return changed[row.Key()] }) {
			return all, i // this report must be evaluated against the result of the earlier change
		}
		for _, row := range rows {
			changed[row.Key()] = true
		}
		all.Put = append(all.Put, c.GetPut()...)
		all.Delete = append(all.Delete, c.GetDelete()...)
		all.Reported = append(all.Reported, c.GetReported()...)
	}
	return all, len(nodes)
}
