package dispatch

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state/phrase"
	"orch/internal/wake"
)

// With a heartbeat of 1 s, a node that has been silent for 1.5 s is suspect: other nodes use its tasks last, but
// nothing enters the log. After 3 s, it is marked as down in the state. supervise is the loop that decides both.

// downAfter is the number of missed heartbeats after which a node is down, even if its session is open.
const downAfter = 3

// heartbeat returns the interval of heartbeats in new sessions: a second, and more from 500 nodes on, so that the
// leader has time for them, and a new leader for all handshakes.
func (d *Dispatcher) heartbeat() time.Duration {
	nodes, _ := d.Store.View().Size()
	return min(max(time.Duration(nodes)*time.Second/500, time.Second), api.LongestHeartbeat)
}

// markAtOnce is how many changes of nodes are proposed at the same time, so that the log writes them together.
const markAtOnce = 64

// contact is when a node was last heard.
type contact struct {
	last      time.Time
	interval  time.Duration // of its heartbeats
	connected bool
}

// suspectAfter returns the silence after which the node's endpoints are used last: one heartbeat is missing then.
func (c contact) suspectAfter() time.Duration { return c.interval + c.interval/2 }

// nextCheck returns the time until the liveness of a node can next change, unless its row does. The result is between
// a tenth of a heartbeat and a whole one. It ignores the grace, which at worst causes a check too early.
func nextCheck(nodes []*api.Node, contacts []contact, heartbeat time.Duration, now time.Time) time.Duration {
	shortest := heartbeat / 10
	pause := heartbeat
	for i, c := range contacts {
		isUp := nodes[i].Status == api.NodeUp
		if isUp != c.connected { // up without a session, or down with one
			return shortest // it may have to be marked up or down soon
		}
		if isUp {
			suspectAt := c.last.Add(c.suspectAfter())
			pause = min(pause, suspectAt.Sub(now))
		}
	}
	return max(pause, shortest)
}

// shareWakeUp shortens the pause before a check, so that it ends when raft's heartbeats wake an idle leader anyway. By
// then, the nodes have usually been heard. If not, enough time is left for another check at the end of the whole pause.
func shareWakeUp(pause, heartbeat time.Duration, now time.Time) time.Duration {
	const tick = 200 * time.Millisecond
	shortest := heartbeat / 10
	untilTick := now.Add(pause - shortest).Truncate(tick).Sub(now)
	if untilTick < shortest {
		return pause // there is no time for two checks
	}
	return untilTick
}

// awaitCheck waits for pause, or only a tenth of a heartbeat if nodes change. It returns false if ctx has ended.
func (d *Dispatcher) awaitCheck(ctx context.Context, pause time.Duration) bool {
	earliest := time.Now().Add(d.heartbeat() / 10)
	select {
	case <-ctx.Done():
	case <-time.After(pause):
	case <-d.wakeSupervisor.C():
	}
	return wake.Sleep(ctx, time.Until(earliest))
}

// contacts returns the last contact with each of the nodes, and how many of them are up without a session.
func (d *Dispatcher) contacts(nodes []*api.Node, now time.Time) (all []contact, missing int) {
	all = make([]contact, len(nodes))
	usual := d.heartbeat()
	d.mu.Lock()
	defer d.mu.Unlock()
	for i, n := range nodes {
		c := contact{last: d.lastSeen[n.Id], interval: usual}
		if d.openHellos[n.Id] > 0 {
			c.last = now // it is waiting for the leader's welcome
		}
		if s := d.sessions[n.Id]; s != nil {
			c.connected = true
			c.interval = max(usual, s.interval) // the cluster may have shrunk since the session started
		} else if n.Status == api.NodeUp {
			missing++
		}
		all[i] = c
	}
	return all, missing
}

// supervise marks nodes down that have missed their heartbeats, and connected ones up.
func (d *Dispatcher) supervise(ctx context.Context) {
	clock := d.newSilenceClock()
	var published []nodeLiveness
	var pause time.Duration
	for {
		wakeAt := time.Now().Add(pause) // waking up much later shows that this process was stalled
		if !d.awaitCheck(ctx, pause) {
			return
		}
		now := time.Now()
		nodes := d.Store.View().Nodes()
		contacts, missing := d.contacts(nodes, now)
		clock.grace = clock.grace.next(now, d.wasListening(now.Sub(wakeAt)), missing)
		pause = nextCheck(nodes, contacts, d.heartbeat(), now)
		pause = shareWakeUp(pause, d.heartbeat(), now)

		liveness := d.markNodes(ctx, nodes, contacts, clock, now)
		// The next round passes the list on to all nodes, as a part of the endpoint table.
		if !slices.Equal(liveness, published) {
			published = liveness
			d.mu.Lock()
			d.newLiveness = liveness
			d.mu.Unlock()
			d.wakeRound.Set()
		}
	}
}

// markNodes commits the status of each node that has gone down or come back, and returns which nodes are suspect.
func (d *Dispatcher) markNodes(
	ctx context.Context, nodes []*api.Node, contacts []contact, clock silenceClock, now time.Time,
) []nodeLiveness {
	all := make([]nodeLiveness, len(nodes))
	var marks errgroup.Group
	marks.SetLimit(markAtOnce)
	for i, n := range nodes {
		c := contacts[i]
		isUp := n.Status == api.NodeUp
		silence := clock.silenceOf(n.Id, c, now)
		limit := downAfter * c.interval
		all[i] = nodeLiveness{Node: n, suspect: !isUp || silence >= c.suspectAfter()}
		switch {
		case isUp && silence >= limit:
			marks.Go(func() error { return d.mark(ctx, n, api.NodeDown, phrase.NoHeartbeat(limit)) })
		case !isUp && c.connected && now.Sub(c.last) < limit:
			// A hello marks a node up, but this one connected while it was being marked down. The grace doesn't apply
			// here: only a node that was really heard comes back.
			marks.Go(func() error { return d.mark(ctx, n, api.NodeUp, nil) })
		}
	}
	if err := marks.Wait(); err != nil && ctx.Err() == nil {
		d.Logger.Warn("cannot mark a node as up or down; retrying", "error", err)
	}
	return all
}

func (d *Dispatcher) mark(ctx context.Context, n *api.Node, status string, why *api.Phrase) error {
	set := &api.SetNode{Id: n.Id, Status: status, StatusReasonPhrase: why}
	_, err := d.Store.Propose(ctx, &api.Command{Time: timestamppb.Now(), Kind: &api.Command_SetNode{SetNode: set}})
	return err
}
