package dispatch

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/wake"
)

// downAfter is the number of missed heartbeats after which a node is down, even if its session is open.
const downAfter = 3

// heartbeat returns the interval of heartbeats in new sessions: a second, and more from 500 nodes on, so that the
// leader has time for them, and a new leader for all handshakes. It stays below 5 s, after which idle connections are
// pinged anyway.
func (d *Dispatcher) heartbeat() time.Duration {
	nodes, _ := d.Store.View().Size()
	return min(max(time.Duration(nodes)*time.Second/500, time.Second), 4*time.Second)
}

// markAtOnce is how many changes of nodes are proposed at the same time, so that the log writes them together.
const markAtOnce = 64

// supervise marks nodes down that have missed their heartbeats, and connected ones up. After a change of leader, every
// node has as long to connect.
func (d *Dispatcher) supervise(ctx context.Context) {
	began := time.Now()
	for wake.Sleep(ctx, d.heartbeat()/10) {
		now, nodes, usual := time.Now(), d.Store.View().Nodes(), d.heartbeat()
		all := make([]silence, len(nodes))
		var marks errgroup.Group
		marks.SetLimit(markAtOnce)
		for i, n := range nodes {
			d.mu.Lock()
			last, known := d.lastSeen[n.Id]
			s, every := d.sessions[n.Id], usual
			d.mu.Unlock()
			if !known {
				last = began
			}
			if s != nil { // the cluster may have shrunk since it started
				every = max(every, s.every)
			}
			// With one heartbeat missing, its endpoints are used last.
			all[i] = silence{n, n.Status != api.NodeUp || now.Sub(last) >= every+every/2}
			switch limit := downAfter * every; {
			case n.Status == api.NodeUp && now.Sub(last) >= limit:
				marks.Go(func() error { return d.mark(ctx, n, api.NodeDown, "no heartbeat for "+limit.String()) })
			case n.Status != api.NodeUp && now.Sub(last) < limit && s != nil: // it connected while it was marked down
				marks.Go(func() error { return d.mark(ctx, n, api.NodeUp, "") })
			}
		}
		if err := marks.Wait(); err != nil && ctx.Err() == nil {
			d.Logger.Warn("cannot mark a node as up or down; retrying", "error", err)
		}
		d.setNodes(all)
	}
}

func (d *Dispatcher) mark(ctx context.Context, n *api.Node, status, why string) error {
	set := &api.SetNode{Id: n.Id, Status: status, StatusReason: why}
	_, err := d.Store.Propose(ctx, &api.Command{Time: timestamppb.Now(), Kind: &api.Command_SetNode{SetNode: set}})
	return err
}
