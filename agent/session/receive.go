package session

import (
	"context"
	"errors"
	"io"

	"orch/engine/api"
)

// maxUnread is how many received messages may wait for the agent. Further ones wait in the connection.
const maxUnread = 1024

// read passes the engine's messages to inbox until the stream ends, then closes inbox. It calls heard for each message,
// also while the agent is busy, so that a busy agent doesn't take the engine for silent.
func read(receive func() (*api.EngineMessage, error), inbox chan<- *api.EngineMessage, heard func()) error {
	defer close(inbox)
	for {
		m, err := receive()
		if err != nil {
			return err
		}
		heard()
		inbox <- m
	}
}

// handle handles the engine's messages in order until inbox is closed, or one is invalid.
func (c *conversation) handle(ctx context.Context, inbox <-chan *api.EngineMessage) error {
	logs := map[string]context.CancelFunc{}
	for m := range inbox {
		m, err := c.Unpack(m)
		if err != nil {
			return err
		}
		switch k := m.Kind.(type) {
		case *api.EngineMessage_Membership:
			if c.Membership != nil {
				c.Membership(k.Membership)
			}
		case *api.EngineMessage_Volumes:
			if c.Volumes != nil {
				c.hasVolumeOrders.Store(true) // first, or the report that answers them might be skipped
				c.Volumes.Follow(k.Volumes)
			}
		case *api.EngineMessage_Backups:
			if c.Backups != nil {
				c.Backups.Follow(k.Backups)
			}
		case *api.EngineMessage_Assignments:
			c.Worker.Assign(c.memory.Assign(k.Assignments))
		case *api.EngineMessage_Endpoints:
			if c.Network != nil {
				c.memory.Follow(k.Endpoints)
				c.Network.Follow(k.Endpoints)
			}
		case *api.EngineMessage_Logs:
			ctx, cancel := context.WithCancel(ctx)
			logs[k.Logs.Subscription] = cancel
			c.work.Go(func() {
				defer cancel()
				c.publish(ctx, k.Logs)
			})
		case *api.EngineMessage_LogCancel:
			if cancel := logs[k.LogCancel.Subscription]; cancel != nil {
				cancel()
				delete(logs, k.LogCancel.Subscription)
			}
		case *api.EngineMessage_Ask:
			if c.Answer != nil {
				c.work.Go(func() { c.respond(ctx, k.Ask) })
			}
		case *api.EngineMessage_Exec:
			c.work.Go(func() { c.commands.do(ctx, k.Exec) })
		}
	}
	return nil
}

// respond passes the response to one of the engine's queries to report, which sends it.
func (c *conversation) respond(ctx context.Context, query *api.Ask) {
	response := c.Answer(ctx, query)
	response.Id = query.Id
	select {
	case c.answers <- response:
	case <-ctx.Done():
	}
}

// publish sends the requested logs to the engine.
func (s *keeper) publish(ctx context.Context, req *api.LogRequest) {
	stream := s.client.PublishLogs(ctx)
	err := s.Worker.Logs(ctx, req, stream.Send)
	if _, closeErr := stream.CloseAndReceive(); err == nil {
		err = closeErr
	}
	if err != nil && ctx.Err() == nil && !errors.Is(err, io.EOF) {
		s.Logger.Debug("cannot publish logs", "error", err)
	}
}
