// Package tunnel joins the two ends of tunnels between operators and tasks. An operator opens one at any engine. This
// engine has the leader ask the task's node to join it here, since nodes may be unreachable from engines, and then
// passes frames between the two. So neither the leader nor its successor has to do with the traffic.
package tunnel

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/internal/wake"
)

const (
	// openTimeout is how long it may take until a node has joined.
	openTimeout = 20 * time.Second
	// retryPause is the pause before another attempt.
	retryPause = 200 * time.Millisecond
	// maxPurpose is the maximum length of a command line in an event, in bytes.
	maxPurpose = 1000
)

// Exchange holds the tunnels of one engine. Its methods may be called concurrently.
type Exchange struct {
	// Engine is the node id of this engine.
	Engine string
	// Open has the leader ask a task's node to join a tunnel. It returns once it has joined.
	Open func(context.Context, *api.OpenTunnelRequest) (*api.TunnelTask, error)

	mu      sync.Mutex
	waiting map[string]*tunnel // until a node joins, by id
}

// frames is the engine's side of a stream. Both ends of a tunnel are served by a handler each.
type frames interface {
	Send(*api.TunnelFrame) error
	Receive() (*api.TunnelFrame, error)
}

// tunnel is what its two handlers share.
type tunnel struct {
	toNode chan *api.TunnelFrame
	toUser chan *api.TunnelFrame // closed when the node's stream has ended
	lost   error                 // why the node's stream ended; valid once toUser is closed
	ended  <-chan struct{}       // closed by end, or when the operator is gone
	end    context.CancelFunc
}

// Operator serves the end of an operator until the node has ended the tunnel or the operator is gone.
func (x *Exchange) Operator(ctx context.Context, stream frames) error {
	first, err := stream.Receive()
	if err != nil {
		return err
	}
	start := first.GetStart()
	if start.GetWhat() == nil || start.Target == "" {
		return connect.NewError(connect.CodeInvalidArgument,
			errors.New("a tunnel must start with a task and what it is for: this engine may be too old for that"))
	}
	t, task, err := x.open(ctx, start)
	if err != nil {
		return err
	}
	defer t.end()
	if err := stream.Send(&api.TunnelFrame{Kind: &api.TunnelFrame_Task{Task: task}}); err != nil {
		return err
	}
	go func() { // ends with the stream, which ends when Operator returns
		defer t.end()
		_ = t.pass(first, t.toNode)     // tells the node what to do; it only fails if the tunnel has ended
		_ = t.receive(stream, t.toNode) // whatever the reason, the operator is gone
	}()
	err = t.send(stream, t.toUser)
	if err == errGone && ctx.Err() != nil {
		return context.Cause(ctx) // such as that the operator's access was revoked
	}
	if err != nil {
		return err
	}
	return t.lost // nil if the node has ended its stream normally
}

// open has the leader ask a task's node for a new tunnel, and asks again if that leader is lost, or for as long
// as it says that the service is waking. The node does nothing before it gets the first frame, so nothing happens
// twice.
func (x *Exchange) open(ctx context.Context, start *api.TunnelStart) (*tunnel, *api.TunnelTask, error) {
	deadline := time.Now().Add(openTimeout)
	for {
		t, task, err := x.tryOpen(ctx, start, deadline)
		if err == nil {
			return t, task, nil
		}
		if connect.CodeOf(err) != connect.CodeUnavailable {
			return nil, nil, err
		}
		if apiconnect.ReasonOf(err) == reasonWaking { // the leader limits how long that may take
			deadline = time.Now().Add(openTimeout)
		}
		if !wake.Sleep(ctx, retryPause) || time.Until(deadline) <= 0 {
			return nil, nil, err
		}
	}
}

// tryOpen makes one attempt to have a node join a new tunnel before the deadline. The tunnel lasts until ctx ends.
func (x *Exchange) tryOpen(
	ctx context.Context, start *api.TunnelStart, deadline time.Time,
) (*tunnel, *api.TunnelTask, error) {
	lifetime, end := context.WithCancel(ctx)
	t := &tunnel{
		toNode: make(chan *api.TunnelFrame), toUser: make(chan *api.TunnelFrame), ended: lifetime.Done(), end: end,
	}
	id := x.add(t)
	// Each connection to a forwarded port is a tunnel of its own. With Repeats, they share one event.
	request := &api.OpenTunnelRequest{
		Id: id, Engine: x.Engine, Target: start.Target, Repeats: start.GetPort() != nil,
		Purpose: purpose(start), BriefPurpose: briefPurpose(start),
		Archive: start.GetArchive(),
	}
	if c := start.GetConsole(); c != nil {
		request.Console = &api.TunnelConsole{Release: c.Release}
	}
	attempt, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	task, err := x.Open(attempt, request)
	hasJoined := x.take(id) == nil // a node takes the tunnel when it joins
	if err == nil && !hasJoined {
		err = connect.NewError(connect.CodeInternal, errors.New("the node has not joined"))
	}
	if err != nil {
		t.end() // the node may have joined nevertheless
		return nil, nil, err
	}
	return t, task, nil
}

// reasonWaking is the value of api.ReasonHeader that marks the errors of Waking.
const reasonWaking = "waking"

// Waking returns the error with which the leader has an Exchange wait for the first task of a service.
func Waking(service string) error {
	err := connect.NewError(connect.CodeUnavailable, fmt.Errorf("service %s is still waking: try again", service))
	err.Meta().Set(api.ReasonHeader, reasonWaking)
	return err
}

// Node serves the end of a node until the tunnel ends.
func (x *Exchange) Node(_ context.Context, stream frames) error {
	first, err := stream.Receive()
	if err != nil {
		return err
	}
	t := x.take(first.GetJoin())
	if t == nil {
		return connect.NewError(connect.CodeNotFound, errors.New("the operator has given up"))
	}
	if err := stream.Send(first); err != nil { // the echo tells the node that it has joined
		return err
	}
	go func() { // ends with the stream, which ends when Node returns
		defer close(t.toUser)
		if err := t.receive(stream, t.toUser); !errors.Is(err, io.EOF) {
			t.lost = connect.NewError(connect.CodeAborted, errors.New("the connection to the task's node was lost"))
		}
	}()
	if err := t.send(stream, t.toNode); err != errGone {
		return err
	}
	return nil // toNode is never closed, so the operator's leaving is the normal end
}

// errGone means that the operator's end has ended.
var errGone = errors.New("the operator is gone")

// receive passes frames from a stream on until it ends, and returns the reason.
func (t *tunnel) receive(stream frames, to chan<- *api.TunnelFrame) error {
	for {
		m, err := stream.Receive()
		if err != nil {
			return err
		}
		if err := t.pass(m, to); err != nil {
			return err
		}
	}
}

func (t *tunnel) pass(m *api.TunnelFrame, to chan<- *api.TunnelFrame) error {
	select {
	case to <- m:
		return nil
	case <-t.ended:
		return errGone
	}
}

// send passes frames on to a stream until there are no more, or returns errGone.
func (t *tunnel) send(stream frames, from <-chan *api.TunnelFrame) error {
	for {
		select {
		case m, more := <-from:
			if !more {
				return nil
			}
			if err := stream.Send(m); err != nil {
				return err
			}
		case <-t.ended:
			return errGone
		}
	}
}

// add registers a tunnel under a new id that nobody can guess.
func (x *Exchange) add(t *tunnel) (id string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.waiting == nil {
		x.waiting = map[string]*tunnel{}
	}
	id = rand.Text()
	x.waiting[id] = t
	return id
}

// take returns the tunnel that waits for a node, once, or nil.
func (x *Exchange) take(id string) *tunnel {
	x.mu.Lock()
	defer x.mu.Unlock()
	t := x.waiting[id]
	delete(x.waiting, id)
	return t
}

// purpose describes a tunnel for its event. It has neither variables nor input, which may be secret.
func purpose(s *api.TunnelStart) string {
	switch k := s.What.(type) {
	case *api.TunnelStart_Command:
		text := "a shell"
		if len(k.Command.Argv) > 0 {
			text = strings.Join(k.Command.Argv, " ")
		}
		if c := s.Copy; c != nil { // `orch cp`: the agent either copies the files itself, or runs the command
			step := strings.ToLower(strings.TrimPrefix(c.Step.String(), "STEP_"))
			text = fmt.Sprintf("cp (%s %s, or else: %s)", step, c.Path, text)
		}
		if n := len(text) - maxPurpose; n > 0 {
			text = fmt.Sprintf("%s… (%d more bytes)", strings.ToValidUTF8(text[:maxPurpose], ""), n)
		}
		if k.Command.User != "" {
			text += ", as " + k.Command.User
		}
		return text
	case *api.TunnelStart_Console:
		command := cmp.Or(k.Console.Command, &api.TunnelCommand{})
		return purpose(&api.TunnelStart{What: &api.TunnelStart_Command{Command: command}})
	case *api.TunnelStart_Attach:
		return "attach"
	case *api.TunnelStart_Port:
		return fmt.Sprintf("port %d", k.Port.Port)
	}
	return "" // the archive of a volume, which the leader describes itself
}

// briefPurpose is like purpose without the arguments of a command. They may contain passwords, and the audit log is
// kept for a long time.
func briefPurpose(s *api.TunnelStart) string {
	command := cmp.Or(s.GetCommand(), s.GetConsole().GetCommand())
	if len(command.GetArgv()) == 0 && s.Copy == nil {
		return purpose(s)
	}
	program, arguments, _ := strings.Cut(purpose(s), " ")
	if arguments == "" {
		return program
	}
	return program + " ..."
}
