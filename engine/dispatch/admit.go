package dispatch

import (
	"context"
	"crypto/tls"
	"errors"
	"runtime"
	"slices"
	"time"

	"orch/engine/api"
	"orch/internal/span"
	"orch/internal/wake"
)

const (
	// perHandshake is the time of one core that each new connection of an agent gets: about twice what its handshake
	// and its first messages take.
	perHandshake = 3 * time.Millisecond
	// maxLag is how far the pacer's schedule may fall behind the clock. Sleeps of a few milliseconds often end late, so
	// the next handshakes may catch up. The limit keeps a quiet hour from allowing a burst.
	maxLag = 15 * time.Millisecond
	// admitTimeout is how long a handshake may wait, and leaderTimeout how long a session may then wait for a leader.
	// Together, they are less than an agent waits for its welcome.
	admitTimeout  = 1500 * time.Millisecond
	leaderTimeout = time.Second
)

var errCrowded = errors.New("too many agents are connecting")

// Paced returns a server's TLS settings, changed so that agents connect one after the other; those that would wait long
// are refused before any cryptography. Engines and operators don't wait. Otherwise the handshakes of all nodes delay
// raft's heartbeats until the new leader steps down, and all nodes connect again. The limit in package ca doesn't
// prevent that: it lets handshakes take all cores, and has one queue for everyone.
func Paced(server *tls.Config) *tls.Config {
	agents := &pacer{turn: make(chan struct{}, 1)}
	paced := server.Clone()
	paced.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		isAgent := slices.Contains(hello.SupportedProtos, api.SessionProtocol)
		if isAgent && !agents.awaitTurn() {
			return nil, errCrowded
		}
		if server.GetConfigForClient == nil {
			return nil, nil // crypto/tls then uses the settings as they are
		}
		return server.GetConfigForClient(hello)
	}
	return paced
}

// pacer spaces out the handshakes of agents.
type pacer struct {
	turn chan struct{} // a lock that can be waited for with a timeout
	next time.Time     // the start of the newest turn; only the holder of turn uses it
}

// awaitTurn waits until a handshake may start. It returns false if others are still ahead after admitTimeout.
func (p *pacer) awaitTurn() bool {
	select {
	case p.turn <- struct{}{}:
	case <-time.After(admitTimeout):
		return false
	}
	p.next = span.Later(p.next, time.Now().Add(-maxLag))
	p.next = p.next.Add(perHandshake / time.Duration(runtime.GOMAXPROCS(0)))
	wake.Sleep(context.Background(), time.Until(p.next))
	// Let other goroutines run while the turn is still held, so that a busy engine admits agents more slowly.
	runtime.Gosched()
	<-p.turn
	return true
}

// AwaitLeader lets a new session wait for the end of an election, until known reports a leader. A refusal would cost
// another handshake. In small clusters it returns at once: their agents have too little time to spend it on an engine
// that is cut off. Any engine may call it.
func (d *Dispatcher) AwaitLeader(ctx context.Context, known func() bool) {
	// Only the part of the heartbeat above one second is spent on waiting. Small clusters have exactly one second.
	deadline := time.Now().Add(min(d.heartbeat()-time.Second, leaderTimeout))
	for !known() && time.Now().Before(deadline) {
		if !wake.Sleep(ctx, pollInterval) {
			return
		}
	}
}
