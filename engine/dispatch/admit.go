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
	// leaderTimeout is how long a session may wait for a leader after its handshake.
	leaderTimeout = time.Second
	// afterTurn is the part of an agent's patience that its handshake may not spend in the queue.
	afterTurn = leaderTimeout + 500*time.Millisecond
	// handshakeTimeout is how long a handshake may take from its turn.
	handshakeTimeout = 10 * time.Second
)

var errCrowded = errors.New("too many agents are connecting")

// Paced returns a server's TLS settings, changed so that agents connect one after the other. An agent whose patience
// runs out is refused before any cryptography. Engines and operators don't wait. Otherwise the handshakes of all nodes
// delay raft's heartbeats until the new leader steps down, and all nodes connect again. The limit in package ca doesn't
// prevent that: it lets handshakes take all cores, and has one queue for everyone.
func Paced(server *tls.Config) *tls.Config {
	agents := &pacer{turn: make(chan struct{}, 1)}
	paced := server.Clone()
	paced.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if slices.Contains(hello.SupportedProtos, api.SessionProtocol) {
			if err := agents.admit(hello); err != nil {
				return nil, err
			}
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

// admit lets an agent's handshake wait for its turn.
func (p *pacer) admit(hello *tls.ClientHelloInfo) error {
	if !p.awaitTurn(api.PatienceOf(hello.SupportedProtos) - afterTurn) {
		return errCrowded
	}
	// The wait may have used up the deadline that the HTTP server has set for the handshake.
	return hello.Conn.SetDeadline(time.Now().Add(handshakeTimeout))
}

// awaitTurn waits until a handshake may start. It returns false if others are still ahead after the timeout.
func (p *pacer) awaitTurn(timeout time.Duration) bool {
	select {
	case p.turn <- struct{}{}:
	case <-time.After(timeout):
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
