package tunnel_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/dispatch/tunnel"
)

// stream is the engine's side of a stream in memory.
type stream struct {
	in, out chan *api.TunnelFrame
	err     error // of Receive once in is closed
}

func newStream() *stream {
	return &stream{in: make(chan *api.TunnelFrame, 8), out: make(chan *api.TunnelFrame, 8), err: io.EOF}
}

func (s *stream) Send(m *api.TunnelFrame) error { s.out <- m; return nil }

func (s *stream) Receive() (*api.TunnelFrame, error) {
	if m, open := <-s.in; open {
		return m, nil
	}
	return nil, s.err
}

func start(target string) *api.TunnelFrame {
	return &api.TunnelFrame{Kind: &api.TunnelFrame_Start{Start: &api.TunnelStart{
		Target: target, What: &api.TunnelStart_Command{Command: &api.TunnelCommand{
			Argv: []string{"ls", "/"}, Env: []string{"PASSWORD=x"},
		}},
	}}}
}

func data(text string) *api.TunnelFrame {
	return &api.TunnelFrame{Kind: &api.TunnelFrame_Data{Data: []byte(text)}}
}

// open opens a tunnel at an exchange whose leader is lost during the first attempt. It returns both streams, and the
// results of their handlers.
func open(t *testing.T) (operator, node *stream, ended chan error, left chan error) {
	operator, node, ended, left = newStream(), newStream(), make(chan error, 1), make(chan error, 1)
	x := &tunnel.Exchange{Engine: "e1"}
	attempts := 0
	x.Open = func(ctx context.Context, r *api.OpenTunnelRequest) (*api.TunnelTask, error) {
		if r.Engine != "e1" || r.Target != "web/app" || r.Purpose != "ls /" {
			t.Errorf("the leader got %v", r)
		}
		if attempts++; attempts == 1 {
			return nil, connect.NewError(connect.CodeUnavailable, errors.New("no leader"))
		}
		node.in <- &api.TunnelFrame{Kind: &api.TunnelFrame_Join{Join: r.Id}}
		go func() { left <- x.Node(ctx, node) }()
		<-node.out // the answer to join
		return &api.TunnelTask{Id: "web/app.1#1"}, nil
	}
	operator.in <- start("web/app")
	go func() { ended <- x.Operator(t.Context(), operator) }()
	if got := (<-operator.out).GetTask().GetId(); got != "web/app.1#1" {
		t.Errorf("the operator got task %q", got)
	}
	if got := (<-node.out).GetStart().GetTarget(); got != "web/app" {
		t.Errorf("the node got target %q", got)
	}
	return operator, node, ended, left
}

func TestFramesPassBothWaysToTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		operator, node, ended, left := open(t)
		operator.in <- data("in")
		if m := <-node.out; string(m.GetData()) != "in" {
			t.Errorf("the node got %v", m)
		}
		node.in <- data("out")
		node.in <- data("last")
		close(node.in)
		if a, b := <-operator.out, <-operator.out; string(a.GetData())+string(b.GetData()) != "outlast" {
			t.Errorf("the operator got %v, %v", a, b)
		}
		if err := <-ended; err != nil {
			t.Errorf("the operator's end: %v", err)
		}
		if err := <-left; err != nil {
			t.Errorf("the node's end: %v", err)
		}
		close(operator.in)
	})
}

func TestTheNodesEndEndsWithTheOperator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		operator, node, ended, left := open(t)
		close(operator.in)
		<-ended
		if err := <-left; err != nil {
			t.Error(err)
		}
		close(node.in)
	})
}

func TestALostNodeIsAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		operator, node, ended, left := open(t)
		node.err = errors.New("reset")
		close(node.in)
		if err := <-ended; connect.CodeOf(err) != connect.CodeAborted {
			t.Errorf("the operator got %v", err)
		}
		<-left
		close(operator.in)
	})
}

// The leader may be lost after the node has joined. The next attempt has a tunnel of its own.
func TestATunnelThatWasGivenUpEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, nodes, left := &tunnel.Exchange{}, []*stream{newStream(), newStream()}, make(chan int, 2)
		attempt := 0
		x.Open = func(ctx context.Context, r *api.OpenTunnelRequest) (*api.TunnelTask, error) {
			i := attempt
			attempt++
			nodes[i].in <- &api.TunnelFrame{Kind: &api.TunnelFrame_Join{Join: r.Id}}
			go func() {
				_ = x.Node(ctx, nodes[i])
				left <- i
			}()
			<-nodes[i].out
			if i == 0 {
				return nil, connect.NewError(connect.CodeUnavailable, errors.New("the leader is gone"))
			}
			return &api.TunnelTask{}, nil
		}
		operator := newStream()
		operator.in <- start("web/app")
		go func() { _ = x.Operator(t.Context(), operator) }()
		<-operator.out // the second attempt works
		synctest.Wait()
		if len(left) != 1 || <-left != 0 {
			t.Error("the node still waits in the first tunnel")
		}
		close(operator.in)
		<-left
		close(nodes[0].in)
		close(nodes[1].in)
	})
}

// Scripts may be long, and events are kept in memory.
func TestALongCommandLineIsCutForItsEvent(t *testing.T) {
	purpose := ""
	x := &tunnel.Exchange{Open: func(_ context.Context, r *api.OpenTunnelRequest) (*api.TunnelTask, error) {
		purpose = r.Purpose
		return nil, errors.New("no such task")
	}}
	operator := newStream()
	m := start("web/app")
	m.GetStart().GetCommand().Argv = []string{"sh", "-c", strings.Repeat("é", 1000)}
	operator.in <- m
	if err := x.Operator(t.Context(), operator); err == nil {
		t.Error("it works without a task")
	}
	if want := "sh -c " + strings.Repeat("é", 497) + "… (1006 more bytes)"; purpose != want {
		t.Errorf("got %q", purpose)
	}
}

func TestATunnelIsJoinedOnce(t *testing.T) {
	node := newStream()
	node.in <- &api.TunnelFrame{Kind: &api.TunnelFrame_Join{Join: ""}}
	if err := (&tunnel.Exchange{}).Node(t.Context(), node); connect.CodeOf(err) != connect.CodeNotFound {
		t.Errorf("an unknown tunnel: %v", err)
	}
}

func TestATunnelWaitsForAWakeAcrossAnElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		attempts, last := 0, errors.New("the task has failed")
		x := &tunnel.Exchange{Open: func(context.Context, *api.OpenTunnelRequest) (*api.TunnelTask, error) {
			switch attempts++; {
			case attempts < 500:
				return nil, tunnel.Waking("web/app")
			case attempts < 520:
				return nil, connect.NewError(connect.CodeUnavailable, errors.New("no leader"))
			}
			return nil, last
		}}
		operator := newStream()
		operator.in <- start("web/app")
		if err := x.Operator(t.Context(), operator); err != last {
			t.Errorf("got %v", err)
		}
	})
}
