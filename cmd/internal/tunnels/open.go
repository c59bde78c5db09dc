// Package tunnels connects commands with tasks (programs in them, and their ports) and with volumes.
package tunnels

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"connectrpc.com/connect"

	"orch/agent/tunnel"
	"orch/cmd/internal/clients"
	"orch/engine/api"
)

// openTimeout is how long it may take to reach a task, which may have to wake. Engines give up earlier, and say why.
const openTimeout = 150 * time.Second

// Link is an open tunnel to a task.
type Link struct {
	*tunnel.Conn
	Task   *api.TunnelTask
	ended  chan error // has the reason once the tunnel has ended
	cancel context.CancelFunc
}

// Open opens a tunnel. The caller must close it.
func Open(ctx context.Context, client clients.Cluster, start *api.TunnelStart) (*Link, error) {
	ctx, cancel := context.WithCancel(ctx)
	timeout := time.AfterFunc(openTimeout, cancel)
	stream := client.Tunnel(ctx)
	tunnel.CloseWith(ctx, stream)
	err := stream.Send(&api.TunnelFrame{Kind: &api.TunnelFrame_Start{Start: start}})
	first, receiveErr := stream.Receive() // if Send failed, this returns the reason
	if receiveErr != nil {
		err = receiveErr
	}
	hasTimedOut := !timeout.Stop()
	if hasTimedOut {
		err = fmt.Errorf("cannot reach %s: no answer within %s; the engine may be too old for this",
			start.Target, openTimeout)
	}
	switch {
	case connect.CodeOf(err) == connect.CodeUnimplemented, isUnknownKind(err):
		err = errors.New("this needs a newer orch on the cluster's engines: run `orch upgrade HOSTS`")
	case err == nil && first.GetTask() == nil:
		err = errors.New("the engine gave an answer that this orch doesn't know: it may be too old")
	}
	if err != nil {
		cancel()
		return nil, err
	}
	l := &Link{
		Conn: tunnel.New(stream, nil), Task: first.GetTask(), ended: make(chan error, 1), cancel: cancel,
	}
	go func() { l.ended <- l.Run() }() // Close waits for it
	return l, nil
}

// Cancel ends the tunnel, without waiting for that.
func (l *Link) Cancel() { l.cancel() }

// Close ends the tunnel, and with it what the task does for it.
func (l *Link) Close() {
	l.cancel()
	<-l.ended
}

// Lost returns the error for a tunnel that ended without a result.
func (l *Link) Lost(err error) error {
	if errors.Is(err, io.EOF) {
		err = errors.New("an engine or the agent of its node has stopped")
	}
	return fmt.Errorf("the connection to %s was lost: %s", l.Task.Id, clients.Explain(err))
}

// Print writes a command's output until its result arrives.
func (l *Link) Print(stdout, stderr io.Writer) (*api.TunnelResult, error) {
	for {
		m, err := l.Next()
		if err != nil {
			return nil, l.Lost(err)
		}
		switch k := m.Kind.(type) {
		case *api.TunnelFrame_Data:
			_, err = stdout.Write(k.Data)
		case *api.TunnelFrame_Stderr:
			_, err = stderr.Write(k.Stderr)
		case *api.TunnelFrame_Result:
			return k.Result, nil
		}
		if err != nil {
			return nil, fmt.Errorf("cannot write the output: %w", err)
		}
	}
}
