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
	"google.golang.org/protobuf/proto"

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
	Observed func(address string)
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

	// welcomeTimeout is the timeout of the engine's welcome. It doubles after each timeout, up to maxWelcome, as
	// abandoned requests only make a slow engine slower.
	welcomeTimeout = 3 * time.Second
	maxWelcome     = 4 * welcomeTimeout
)

// Run keeps the agent connected until ctx ends.
func Run(ctx context.Context, c Config) error {
	s := &keeper{Config: c, patience: welcomeTimeout}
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
			wait = min(max(s.every-time.Second, firstPause), maxPause)
			pause = firstPause
			s.untried = othersFirst(s.Engines(), s.asked)
		}
		s.learn(err)
		// A referral to the leader is followed at once. A second one in a row waits, or two engines that name each
		// other would keep the agent in a busy loop.
		if s.leader != "" && !s.hinted {
			continue
		}
		// A warning is not repeated for the same reason.
		level := slog.LevelDebug
		if text := err.Error(); text != logged && connect.CodeOf(err) != connect.CodeUnavailable {
			level = slog.LevelWarn
			logged = text
		}
		s.Logger.Log(ctx, level, "the session with the engine ended; reconnecting", "error", err)
		wake.Sleep(ctx, wait/2+rand.N(wait))
		pause = min(2*pause, maxPause)
	}
	return ctx.Err()
}

// stream is the agent's side of a session.
type stream = connect.BidiStreamForClient[api.AgentMessage, api.EngineMessage]

// keeper is the state of Run.
type keeper struct {
	Config
	client  apiconnect.AgentServiceClient // of the current engine
	leader  string                        // address of the leader as named by the last engine; empty: unknown
	untried []string                      // engines to try while the leader is unknown
	asked   string                        // address of the current engine
	hinted  bool                          // the current engine was named as the leader

	welcomed time.Time     // when the current engine sent its welcome; zero: not yet
	patience time.Duration // timeout of the welcome
	every    time.Duration // of the heartbeats in the last session

	memory  Memory
	ordered atomic.Bool    // the current engine has sent orders for volumes
	closing sync.WaitGroup // closes ended streams; one whose engine hangs must not delay the next session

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
		c.NextProtos = append(slices.Clip(c.NextProtos), api.SessionProtocol)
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
	late := time.AfterFunc(s.patience, cancel)
	welcome, err := s.greet(stream, hello)
	if !late.Stop() {
		waited := s.patience
		s.patience = min(2*waited, maxWelcome)
		return fmt.Errorf("the engine did not answer a hello within %s", waited)
	}
	if err != nil {
		return err
	}
	if welcome.GetHeartbeat().AsDuration() <= 0 {
		return errors.New("the engine did not welcome this agent")
	}
	s.welcomed = time.Now()
	s.patience = welcomeTimeout
	s.every = welcome.Heartbeat.AsDuration()
	if s.Connected != nil {
		s.Connected(true)
		defer s.Connected(false)
	}
	return s.serve(ctx, cancel, stream, welcome, facts)
}

// greet sends a hello and the statuses that the engine lacks, and returns its welcome, or nil if it sends none.
func (s *keeper) greet(stream *stream, hello *api.Hello) (*api.Welcome, error) {
	ask := func(m *api.AgentMessage) (*api.EngineMessage, error) {
		if err := stream.Send(m); err != nil && !errors.Is(err, io.EOF) { // on EOF, Receive returns the engine's error
			return nil, err
		}
		return stream.Receive()
	}
	s.memory.Offer(hello, s.Worker.All())
	m, err := ask(&api.AgentMessage{Kind: &api.AgentMessage_Hello{Hello: hello}})
	if recall := m.GetRecall(); recall != nil {
		m, err = ask(reportOf(s.memory.Recall(recall)))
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

// serve runs a session after the engine's welcome until the session ends. cancel ends ctx. known are the facts that the
// engine already has.
func (s *keeper) serve(
	ctx context.Context, cancel context.CancelFunc, stream *stream, welcome *api.Welcome, known *api.NodeFacts,
) error {
	s.ordered.Store(false)
	if s.Volumes != nil && !welcome.OrdersVolumes {
		s.Volumes.Follow(nil)
	}
	every := welcome.Heartbeat.AsDuration()
	silence := time.AfterFunc(silenceTimeout(every), cancel)
	defer silence.Stop() // once the reader, which resets it, has ended
	heard := func() { silence.Reset(silenceTimeout(every)) }
	s.heard.Store(&heard)
	defer s.heard.Store(nil)
	var work sync.WaitGroup
	defer work.Wait()
	defer cancel()
	if s.Observed != nil {
		work.Go(func() { s.Observed(welcome.Observed) })
	}
	received := make(chan error, 2)
	answers := make(chan *api.Answer)
	commands := &commands{
		run: s.Worker.Exec, slots: make(chan struct{}, maxCommands), results: make(chan *api.ExecResult),
	}
	inbox := make(chan *api.EngineMessage, maxUnread)
	work.Go(func() { received <- read(stream.Receive, inbox, heard) })
	work.Go(func() {
		if err := s.handle(ctx, inbox, &work, commands, answers); err != nil {
			received <- err
			for range inbox { // until the reader has ended
			}
		}
	})
	out := &sender{stream: stream}
	work.Go(func() {
		beat(ctx, every, func() error {
			return out.send(&api.AgentMessage{Kind: &api.AgentMessage_Heartbeat{Heartbeat: &api.Heartbeat{}}})
		})
	})
	if s.Backups != nil {
		work.Go(func() { s.reportBackups(ctx, out) })
	}
	if s.Requests != nil {
		work.Go(func() { s.sendWakes(ctx, out) })
	}
	err := s.report(ctx, out, known, received, commands.results, answers)
	if ctx.Err() != nil {
		err = errors.New("the engine stopped sending")
	}
	return err
}

// silenceTimeout returns the time without a message after which an engine counts as dead.
func silenceTimeout(heartbeat time.Duration) time.Duration { return 2*heartbeat + 200*time.Millisecond }

// sender sends one message at a time.
type sender struct {
	mu     sync.Mutex // held only during stream.Send, as heartbeats need it
	stream *stream
}

func (s *sender) send(m *api.AgentMessage) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stream.Send(m)
}

// report sends changes on this node to the engine until the session ends.
func (s *keeper) report(
	ctx context.Context, out *sender, known *api.NodeFacts,
	received <-chan error, results <-chan *api.ExecResult, answers <-chan *api.Answer,
) error {
	var followed <-chan struct{}
	if s.Network != nil {
		followed = s.Network.Changed()
	}
	var held <-chan struct{}
	if s.Volumes != nil {
		held = s.Volumes.Changed()
	}
	for {
		var m *api.AgentMessage
		select {
		case <-ctx.Done():
			return ctx.Err()
		case err := <-received:
			return err
		case <-s.Facts.changed.C():
			now := s.Facts.newest.Load()
			if proto.Equal(now, known) {
				continue
			}
			known = now
			m = &api.AgentMessage{Kind: &api.AgentMessage_Facts{Facts: now}}
		case <-followed:
			m = &api.AgentMessage{Kind: &api.AgentMessage_Followed{Followed: s.Network.Followed()}}
		case <-held:
			report := s.Volumes.Report()
			if report == nil || !s.ordered.Load() {
				continue // this session's orders will bring another one
			}
			m = &api.AgentMessage{Kind: &api.AgentMessage_Volumes{Volumes: report}}
		case a := <-answers:
			m = &api.AgentMessage{Kind: &api.AgentMessage_Answer{Answer: a}}
		case r := <-results:
			m = &api.AgentMessage{Kind: &api.AgentMessage_Exec{Exec: r}}
		case <-s.Worker.Changed():
			statuses := s.memory.News(s.Worker.Statuses())
			if len(statuses) == 0 {
				continue
			}
			m = reportOf(statuses)
		}
		if err := out.send(m); err != nil {
			if !errors.Is(err, io.EOF) {
				return err
			}
			select { // the engine's reason
			case err = <-received:
			case <-ctx.Done():
			}
			return err
		}
	}
}
