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

// ordersVolumes reports whether a cluster records volumes, or will soon. After the upgrade of its last engine, agents
// connect before that has begun.
func ordersVolumes(v state.View) bool {
	return v.Cluster().GetVolumesRecorded() || !slices.ContainsFunc(v.Engines(), func(n *api.Node) bool {
		return n.GetFacts().GetCommandSet() < state.RecordsVolumes
	})
}

// sentVolumes is the rows that a session has sent.
type sentVolumes struct {
	any  bool // it has sent orders
	rows []*api.Volume
}

// update returns the orders that bring the agent of a node up to date with a view, or nil if it is.
func (known *sentVolumes) update(v state.View, node string) *api.VolumeOrders {
	if !v.Cluster().GetVolumesRecorded() {
		return nil
	}
	rows := v.VolumesAt(node)
	if known.any && slices.Equal(rows, known.rows) { // a row that changes is replaced
		return nil
	}
	known.any, known.rows = true, rows
	return &api.VolumeOrders{Index: v.Index(), Volumes: rows}
}

// hold takes a session's report on volumes, unless a newer session has replaced it.
func (d *Dispatcher) hold(s *session, report *api.VolumeReport) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.sessions[s.node] == s {
		d.holdings.put(s.node, report)
	}
}

// holdings turns what nodes report about their volumes into changes of the rows. It keeps each node's newest report,
// and sessions never wait for it.
type holdings struct {
	filled wake.Signal // wakes run

	mu      sync.Mutex
	reports map[string]*api.VolumeReport // by node id
	due     map[string]bool              // nodes whose reports are to be evaluated
}

// put replaces the report of a node. nil forgets it.
func (h *holdings) put(node string, report *api.VolumeReport) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if report == nil {
		delete(h.reports, node)
		return
	}
	if h.reports == nil {
		h.reports, h.due = map[string]*api.VolumeReport{}, map[string]bool{}
	}
	h.reports[node], h.due[node] = report, true
	h.filled.Set()
}

// leavesData reports whether a node that is down or removed has rows that its host may have reported under a new id.
// Those of global services wait for the removal, so that a node that goes down usually costs nothing here.
func leavesData(v state.View, node string) bool {
	return slices.ContainsFunc(v.VolumesAt(node), func(row *api.Volume) bool {
		return !row.PerNode || v.Node(node) == nil
	})
}

// review has the reports of all nodes that hold volumes evaluated again.
func (h *holdings) review() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for node, report := range h.reports {
		if len(report.Held) > 0 {
			h.due[node] = true
		}
	}
	h.filled.Set()
}

// take returns the nodes whose reports are due, and clears that mark.
func (h *holdings) take() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	defer clear(h.due)
	return slices.Collect(maps.Keys(h.due))
}

// retry marks the reports of nodes as due again.
func (h *holdings) retry(nodes []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, node := range nodes {
		h.due[node] = true
	}
	h.filled.Set()
}

// maxObserved is about the most rows in one log entry.
const maxObserved = 500

// run evaluates reports until ctx ends.
func (h *holdings) run(ctx context.Context, store loop.Store, log *slog.Logger) {
	h.filled.Each(ctx, func() {
		failed := false
		for nodes, most := h.take(), maxObserved; len(nodes) > 0 && ctx.Err() == nil; {
			change, n := h.observe(store.View(), nodes, most)
			var err error
			if len(change.Put)+len(change.Delete)+len(change.Reported) > 0 {
				_, err = store.Propose(ctx, &api.Command{
					Time: timestamppb.Now(), Kind: &api.Command_ChangeVolumes{ChangeVolumes: change},
				})
			}
			switch refusal, refused := errors.AsType[*state.Refusal](err); {
			case refused && most > 1:
				most = 1 // again at once, and each node by itself, so that none holds up the others
				continue
			case refused && refusal.Kind != state.Stale:
				log.Error("cannot record the volumes of a node", "node", nodes[n-1], "error", err)
			case err != nil:
				failed = true
				h.retry(nodes[:n])
			}
			nodes = nodes[n:]
		}
		if failed {
			wake.Sleep(ctx, reportAgain)
		}
	})
}

// observe returns the changes that the reports of the first n of some nodes make together. It ends once it has most
// rows, and before a node that would change a row again: that one must see the result first.
func (h *holdings) observe(v state.View, nodes []string, most int) (all *api.ChangeVolumes, n int) {
	all, keys := &api.ChangeVolumes{}, map[string]bool{}
	for ; n < len(nodes) && len(keys) < most; n++ {
		h.mu.Lock()
		report := h.reports[nodes[n]]
		h.mu.Unlock()
		if report == nil || v.Node(nodes[n]) == nil || !v.Cluster().GetVolumesRecorded() {
			continue
		}
		c := volume.Observe(v, nodes[n], report, time.Now())
		rows := slices.Concat(c.GetPut(), c.GetDelete())
		if slices.ContainsFunc(rows, func(row *api.Volume) bool { return keys[row.Key()] }) {
			break
		}
		for _, row := range rows {
			keys[row.Key()] = true
		}
		all.Put, all.Delete = append(all.Put, c.GetPut()...), append(all.Delete, c.GetDelete()...)
		all.Reported = append(all.Reported, c.GetReported()...)
	}
	return all, n
}
