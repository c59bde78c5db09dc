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
	// maxLag is how much time handshakes may make up for. Sleeps as short as theirs often end late.
	maxLag = 15 * time.Millisecond
	// admitWithin is how long a handshake may wait, and leaderTimeout how long a session may then wait for a leader.
	// Together, they are less than an agent waits for its welcome.
	admitWithin   = 1500 * time.Millisecond
	leaderTimeout = time.Second
)

var errCrowded = errors.New("too many agents are connecting")

// Paced returns a server's TLS settings, changed so that agents connect one after the other; those that would wait long
// are refused before any cryptography. Engines and operators don't wait. Otherwise the handshakes of all nodes delay
// raft's heartbeats until the new leader steps down, and all nodes connect again. The limit in package ca doesn't
// prevent that: it lets handshakes take all cores, and has one queue for everyone.
func Paced(server *tls.Config) *tls.Config {
	paced, turn := server.Clone(), make(chan struct{}, 1)
	var next time.Time // of the next handshake; turn guards it
	paced.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if slices.Contains(hello.SupportedProtos, api.SessionProtocol) {
			select {
			case turn <- struct{}{}:
			case <-time.After(admitWithin):
				return nil, errCrowded
			}
			next = span.Later(next, time.Now().Add(-maxLag))
			next = next.Add(perHandshake / time.Duration(runtime.GOMAXPROCS(0)))
			wake.Sleep(context.Background(), time.Until(next))
			runtime.Gosched() // the busier the engine, the longer this takes
			<-turn
		}
		if server.GetConfigForClient == nil {
			return nil, nil
		}
		return server.GetConfigForClient(hello)
	}
	return paced
}

// AwaitLeader lets a new session wait for the end of an election, until known reports a leader. A refusal would cost
// another handshake. In small clusters it returns at once: their agents have too little time to spend it on an engine
// that is cut off. Any engine may call it.
func (d *Dispatcher) AwaitLeader(ctx context.Context, known func() bool) {
	end := time.Now().Add(min(d.heartbeat()-time.Second, leaderTimeout))
	for !known() && time.Now().Before(end) && wake.Sleep(ctx, lookAgain) {
	}
}
