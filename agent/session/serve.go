package session

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// conversation is the state of one session after the engine's welcome.
type conversation struct {
	*keeper
	out      *sender
	work     sync.WaitGroup // all of its goroutines
	failures chan error     // why receiving has ended; the reader and the handler each send at most one
	answers  chan *api.Answer
	commands *commands
}

// serve runs a session after the engine's welcome until the session ends. cancel ends ctx. known are the facts that the
// engine already has.
func (s *keeper) serve(
	ctx context.Context, cancel context.CancelFunc, stream *stream, welcome *api.Welcome, known *api.NodeFacts,
) error {
	s.hasVolumeOrders.Store(false)
	if s.Volumes != nil && !welcome.OrdersVolumes {
		s.Volumes.Follow(nil)
	}
	every := welcome.Heartbeat.AsDuration()
	silence := time.AfterFunc(silenceTimeout(every), cancel)
	defer silence.Stop() // once the reader, which resets it, has ended
	heard := func() { silence.Reset(silenceTimeout(every)) }
	s.heard.Store(&heard)
	defer s.heard.Store(nil)
	c := s.newConversation(stream)
	defer c.work.Wait()
	defer cancel()
	if s.Observed != nil {
		c.work.Go(func() { s.Observed(ctx, welcome.Observed) }) // it may wait for DNS
	}
	c.startReceiving(ctx, stream, heard)
	c.startSending(ctx, every)
	err := c.report(ctx, known)
	if ctx.Err() != nil { // by the timer; if the agent is shutting down, nobody reads the error
		err = errors.New("the engine stopped sending")
	}
	return err
}

func (s *keeper) newConversation(stream *stream) *conversation {
	return &conversation{
		keeper:   s,
		out:      &sender{stream: stream},
		failures: make(chan error, 2),
		answers:  make(chan *api.Answer),
		commands: &commands{
			run: s.Worker.Exec, slots: make(chan struct{}, maxCommands), results: make(chan *api.ExecResult),
		},
	}
}

// startReceiving starts one goroutine that reads the engine's messages, and one that handles them.
func (c *conversation) startReceiving(ctx context.Context, stream *stream, heard func()) {
	inbox := make(chan *api.EngineMessage, maxUnread)
	c.work.Go(func() { c.failures <- read(stream.Receive, inbox, heard) })
	c.work.Go(func() {
		if err := c.handle(ctx, inbox); err != nil {
			c.failures <- err
			for range inbox { // a full inbox would keep the reader from ending
			}
		}
	})
}

// startSending starts the goroutines for the messages that don't go through report.
func (c *conversation) startSending(ctx context.Context, heartbeat time.Duration) {
	c.work.Go(func() {
		beat(ctx, heartbeat, func() error {
			return c.out.send(&api.AgentMessage{Kind: &api.AgentMessage_Heartbeat{Heartbeat: &api.Heartbeat{}}})
		})
	})
	if c.Backups != nil {
		c.work.Go(func() { c.reportBackups(ctx, c.out) })
	}
	if c.Requests != nil {
		c.work.Go(func() { c.sendWakes(ctx, c.out) })
	}
}

// silenceTimeout returns the time without a message after which an engine counts as dead: two missed
// heartbeats, and a margin for the network.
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
func (c *conversation) report(ctx context.Context, known *api.NodeFacts) error {
	var networkChanged <-chan struct{}
	if c.Network != nil {
		networkChanged = c.Network.Changed()
	}
	var volumesChanged <-chan struct{}
	if c.Volumes != nil {
		volumesChanged = c.Volumes.Changed()
	}
	for {
		var m *api.AgentMessage
		select {
		case <-ctx.Done():
			return ctx.Err()
		case err := <-c.failures:
			return err
		case <-c.Facts.changed.C():
			now := c.Facts.newest.Load()
			if proto.Equal(now, known) {
				continue
			}
			known = now
			m = &api.AgentMessage{Kind: &api.AgentMessage_Facts{Facts: now}}
		case <-networkChanged:
			m = &api.AgentMessage{Kind: &api.AgentMessage_Followed{Followed: c.Network.Followed()}}
		case <-volumesChanged:
			report := c.Volumes.Report()
			if report == nil || !c.hasVolumeOrders.Load() {
				continue // this session's orders will bring another one
			}
			m = &api.AgentMessage{Kind: &api.AgentMessage_Volumes{Volumes: report}}
		case a := <-c.answers:
			m = &api.AgentMessage{Kind: &api.AgentMessage_Answer{Answer: a}}
		case r := <-c.commands.results:
			m = &api.AgentMessage{Kind: &api.AgentMessage_Exec{Exec: r}}
		case <-c.Worker.Changed():
			statuses := c.memory.News(c.Worker.Statuses())
			if len(statuses) == 0 {
				continue
			}
			m = reportOf(statuses)
		}
		if err := c.out.send(m); err != nil {
			return c.explainSendError(ctx, err)
		}
	}
}

// explainSendError returns why the session has ended. If the engine has closed the stream, sending only fails with
// io.EOF, and the reader gets the engine's reason.
func (c *conversation) explainSendError(ctx context.Context, err error) error {
	if !errors.Is(err, io.EOF) {
		return err
	}
	select {
	case reason := <-c.failures:
		return reason
	case <-ctx.Done():
		return err
	}
}
