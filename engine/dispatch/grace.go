package dispatch

import (
	"math"
	"time"
)

// A node can also seem silent because of the leader, which may have just been elected, be stalled, or be busy with a
// thousand handshakes. Replacing tasks would then add to its load. So silence only counts from the last moment at which
// the leader may have been to blame: the end of the grace.

// grace is the period in which no silence counts, as the leader may have caused it.
type grace struct {
	end     time.Time // silence counts from here
	missing int       // how many nodes were up without a session at that time
}

// crowdSize is the number of missing nodes above which they may be waiting for a new leader, rather than lost.
const crowdSize = 8

// next returns the grace after a check of the nodes. It extends to now if the leader wasn't listening, or a crowd of
// nodes is still arriving. A crowd counts as arriving only if it has shrunk since the last extension, so the nodes of a
// lost rack can't extend the grace forever.
func (g grace) next(now time.Time, wasListening bool, missing int) grace {
	isCrowdArriving := g.missing > crowdSize && missing < g.missing
	if !wasListening || isCrowdArriving {
		return grace{end: now, missing: missing}
	}
	return g
}

// forPredecessor returns from when the silence of the previous leader's node counts. That silence is what caused the
// election, so the new leader isn't to blame for it, and the node is found to be down sooner than others. At most one
// heartbeat of the grace counts, so a node that is alive still has time to connect.
func (g grace) forPredecessor(heard time.Time, heartbeat time.Duration) time.Time {
	silenceInGrace := g.end.Sub(heard)
	if silenceInGrace <= 0 {
		return g.end
	}
	if silenceInGrace >= downAfter*heartbeat {
		// This is not a quick failover: the election was slow, or the grace is for a stall hours later. What was
		// heard that long ago says nothing about the node now.
		return g.end
	}
	counted := min(silenceInGrace, heartbeat)
	return g.end.Add(-counted)
}

// wasListening reports whether heartbeats could reach the leader before a check that started with some delay.
func (d *Dispatcher) wasListening(delay time.Duration) bool {
	if d.Serves != nil && !d.Serves() {
		return false // it is still replaying its log
	}
	wasStalled := delay >= d.heartbeat()*9/10 // for about as long as it takes to miss a heartbeat
	return !wasStalled
}

// silenceClock measures the silence of nodes, without the time that the leader may be to blame for.
type silenceClock struct {
	grace            grace     // supervise advances it before each check
	predecessor      string    // the id of the previous leader's node, or ""
	predecessorHeard time.Time // when this engine last heard from it, before the election
}

// newSilenceClock returns the clock of a new leader. It assumes that countless nodes are missing, so the first check
// finds a crowd that is arriving, and extends the grace to that moment.
func (d *Dispatcher) newSilenceClock() silenceClock {
	clock := silenceClock{grace: grace{missing: math.MaxInt}}
	if d.Predecessor != nil {
		clock.predecessor, clock.predecessorHeard = d.Predecessor()
	}
	return clock
}

// silenceOf returns the time since a node's last contact or since the end of its grace, whichever is shorter.
func (s silenceClock) silenceOf(node string, c contact, now time.Time) time.Duration {
	countsFrom := s.grace.end
	if node == s.predecessor {
		countsFrom = s.grace.forPredecessor(s.predecessorHeard, c.interval)
	}
	return min(now.Sub(c.last), now.Sub(countsFrom))
}
