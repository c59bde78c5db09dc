// Package session keeps an agent connected to the leading engine. A session starts
// with a hello, then receives assignments, runs commands in tasks, reports statuses
// and sends heartbeats. When the connection ends or is silent for too long, the agent
// reconnects with exponential backoff, and resumes from what it has. Any engine refers
// it to the leader. Tasks are not affected.
package session

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/api/packed"
	"orch/internal/wake"
)

// Worker runs the node's tasks. It is implemented by worker.Worker.
type Worker interface {
	Assign(*api.Assignments)
	// Statuses returns the statuses that changed since the last call, All returns
	// every status. Neither blocks.
	Statuses() []*api.TaskStatus
	All() []*api.TaskStatus
	Changed() <-chan struct{}
	Logs(context.Context, *api.LogRequest, func(*api.LogBatch) error) error
	// Exec runs a command in a task until it or ctx ends.
	Exec(ctx context.Context, task string, command []string) (exit int, output string, err error)
}

// Network applies the endpoint table to this node.
type Network interface {
	Follow(*api.Endpoints)
	Followed() *api.Followed  // doesn't block
	Changed() <-chan struct{} // receives a value when Followed may have changed
}

// Volumes keeps the node's volumes. It is implemented by volume.Keeper. No method blocks.
type Volumes interface {
	// Follow gets the engine's orders, or nil at the start of a session in a cluster that is too old for them.
	Follow(*api.VolumeOrders)
	Report() *api.VolumeReport
	Changed() <-chan struct{} // receives a value when Report may have changed
}

// Backups does the node's runs of backups. It is implemented by backup.Node. No method blocks.
type Backups interface {
	Follow(*api.BackupOrders)
	Report() *api.BackupReport // nil: the node knows of no run
	Changed() <-chan struct{}  // receives a value when Report may have changed
}

// Config is the configuration of a session.
type Config struct {
	NodeID, Name string
	Client       *http.Client    // with the agent's certificate, HTTP/2
	Engines      func() []string // host:port of the known engines
	Worker       Worker
	Network      Network  // nil: this node doesn't need the endpoint table
	Volumes      Volumes  // nil: this node has none
	Backups      Backups  // nil: this node makes none
	Requests     Requests // nil: this node holds none
	// Answer, if set, answers the engine's questions about this node.
	Answer func(context.Context, *api.Ask) *api.Answer
	Facts  *Facts
	// Membership, if set, is called with the cluster's membership when the engine sends it.
	Membership func(*api.Membership)
	// Observed, if set, is called with the source address that the engine sees for this host.
	Observed func(ctx context.Context, address string)
	// Refused, if set, is called with the reason why the cluster refuses this node,
	// see api.ReasonHeader.
	Refused func(reason string)
	// Connected, if set, is called with true when a session begins, and with false when it ends.
	Connected func(bool)
	// Unpack, if set, replaces packed.Unpack. Thousands of simulated nodes can't decode all messages on one host.
	Unpack func(*api.EngineMessage) (*api.EngineMessage, error)
	Logger *slog.Logger
}

const (
	firstPause = 50 * time.Millisecond
	maxPause   = 2 * time.Second
)

// Run keeps the agent connected until ctx ends.
func Run(ctx context.Context, c Config) error {
	s := &keeper{Config: c, welcomeTimeout: api.MinPatience}
	if s.Unpack == nil {
		s.Unpack = packed.Unpack
	}
	defer s.closing.Wait()
	pause := firstPause
	logged := ""
	for ctx.Err() == nil {
		s.welcomed = time.Time{}
		err := s.connect(ctx, s.next())
		if ctx.Err() != nil {
			break
		}
		wait := pause
		// Only a session that has lasted resets the backoff, or an engine that drops each one would be flooded.
		if !s.welcomed.IsZero() && time.Since(s.welcomed) > maxPause {
			// Heartbeats are further apart in large clusters, whose nodes shouldn't all connect during the election.
			wait = min(max(s.heartbeat-time.Second, firstPause), maxPause)
			pause = firstPause
			s.untried = othersFirst(s.Engines(), s.current)
		}
		s.noteRefusal(err)
		// A referral to the leader is followed at once. A second one in a row waits, or two engines that name each
		// other would keep the agent in a busy loop.
		if s.leader != "" && !s.isReferred {
			continue
		}
		// An unavailable engine is normal, as during an election. Other reasons get a warning, but only one in a row.
		level := slog.LevelDebug
		if text := err.Error(); text != logged && connect.CodeOf(err) != connect.CodeUnavailable {
			level = slog.LevelWarn
			logged = text
		}
		s.Logger.Log(ctx, level, "the session with the engine ended; reconnecting", "error", err)
		wake.Sleep(ctx, wait/2+rand.N(wait)) // with jitter, so that the agents spread out
		pause = min(2*pause, maxPause)
	}
	return ctx.Err()
}

// stream is the agent's side of a session.
type stream = connect.BidiStreamForClient[api.AgentMessage, api.EngineMessage]

// keeper is the state of Run.
type keeper struct {
	Config
	client     apiconnect.AgentServiceClient // of the current engine
	leader     string                        // address of the leader as named by the last engine; empty: unknown
	untried    []string                      // engines to try while the leader is unknown
	current    string                        // address of the current engine
	isReferred bool                          // the current engine was named as the leader

	welcomed       time.Time     // when the current engine sent its welcome; zero: not yet
	welcomeTimeout time.Duration // for the next attempt
	heartbeat      time.Duration // the interval of the heartbeats in the last session

	memory          Memory
	hasVolumeOrders atomic.Bool    // the current engine has sent orders for volumes
	closing         sync.WaitGroup // closes ended streams; one whose engine hangs must not delay the next session

	heard atomic.Pointer[func()] // is called when a part of a message arrives; nil: no session is open
}

// newClient returns a client without connections: that of the last session may be dead, or have an old certificate.
func (s *keeper) newClient() *http.Client {
	t, ok := s.Client.Transport.(*http.Transport)
	if !ok {
		return s.Client
	}
	t = t.Clone()
	t.TLSNextProto = nil            // it refers to the original's connections
	t.IdleConnTimeout = time.Second // logs may still be using the connection when the session ends
	if c := t.TLSClientConfig; c != nil {
		// No engine selects these protocols. They mark the connection as a session's, whose handshake an engine may
		// delay when many agents connect at once.
		c.NextProtos = append(slices.Clip(c.NextProtos), api.SessionProtocol, api.PatienceProtocol(s.welcomeTimeout))
	}
	return &http.Client{Transport: t}
}

// connect opens a session with an engine and serves it until it ends.
func (s *keeper) connect(ctx context.Context, engine string) error {
	if engine == "" {
		return errors.New("no engine's address is known")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	client := s.newClient()
	// Engines compress messages themselves, once for all agents.
	s.client = apiconnect.NewAgentServiceClient(arrivals{wholeMessages{client}, &s.heard}, "https://"+engine,
		connect.WithGRPC(), connect.WithAcceptCompression("gzip", nil, nil))
	stream := s.client.Session(ctx)
	// Canceling the context alone doesn't end a call whose request is still being written.
	s.closing.Go(func() {
		<-ctx.Done()
		_ = stream.CloseRequest()
		_ = stream.CloseResponse()
		client.CloseIdleConnections()
	})
	facts := s.Facts.newest.Load()
	hello := &api.Hello{NodeId: s.NodeID, Name: s.Name, Facts: facts, Follows: s.Network != nil, Unpacks: true}
	late := time.AfterFunc(s.welcomeTimeout, cancel)
	welcome, err := s.greet(stream, hello)
	if hasTimedOut := !late.Stop(); hasTimedOut {
		waited := s.welcomeTimeout
		s.welcomeTimeout = min(2*waited, api.MaxPatience) // abandoned requests only make a slow engine slower
		return fmt.Errorf("the engine did not answer a hello within %s", waited)
	}
	if err != nil {
		return err
	}
	if welcome.GetHeartbeat().AsDuration() <= 0 {
		return errors.New("the engine did not welcome this agent")
	}
	s.welcomed = time.Now()
	s.heartbeat = welcome.Heartbeat.AsDuration()
	s.welcomeTimeout = api.PatienceFor(s.heartbeat)
	if s.Connected != nil {
		s.Connected(true)
		defer s.Connected(false)
	}
	return s.serve(ctx, cancel, stream, welcome, facts)
}

// greet sends a hello and the statuses that the engine lacks, and returns its welcome, or nil if it sends none.
func (s *keeper) greet(stream *stream, hello *api.Hello) (*api.Welcome, error) {
	exchange := func(m *api.AgentMessage) (*api.EngineMessage, error) {
		if err := stream.Send(m); err != nil && !errors.Is(err, io.EOF) { // on EOF, Receive returns the engine's error
			return nil, err
		}
		return stream.Receive()
	}
	s.memory.Offer(hello, s.Worker.All())
	m, err := exchange(&api.AgentMessage{Kind: &api.AgentMessage_Hello{Hello: hello}})
	if recall := m.GetRecall(); recall != nil {
		m, err = exchange(reportOf(s.memory.Recall(recall)))
	}
	if m.GetWelcome() == nil {
		return nil, err
	}
	if lacking := s.memory.Welcome(m.GetWelcome()); len(lacking) > 0 {
		err = stream.Send(reportOf(lacking))
	}
	return m.GetWelcome(), err
}

func reportOf(statuses []*api.TaskStatus) *api.AgentMessage {
	return &api.AgentMessage{Kind: &api.AgentMessage_Report{Report: &api.ReportStatus{Statuses: statuses}}}
}
