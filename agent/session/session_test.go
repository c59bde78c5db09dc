package session_test

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/goleak"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/agent/session"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// engine is a server that passes each session to the test.
type engine struct {
	apiconnect.UnimplementedAgentServiceHandler
	sessions chan *stream
	end      chan error
	logs     chan *api.LogBatch
	rude     chan bool // end a session without a welcome
}

func (e *engine) Session(ctx context.Context, s *stream) error {
	select {
	case <-e.rude:
		if _, err := s.Receive(); err != nil {
			return err
		}
		return s.Send(&api.EngineMessage{Kind: &api.EngineMessage_Assignments{Assignments: &api.Assignments{}}})
	case e.sessions <- s:
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case err := <-e.end:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (e *engine) PublishLogs(
	_ context.Context, s *connect.ClientStream[api.LogBatch],
) (*connect.Response[api.PublishLogsResponse], error) {
	for s.Receive() {
		e.logs <- s.Msg()
	}
	return connect.NewResponse(&api.PublishLogsResponse{}), s.Err()
}

// worker always has one task.
type worker struct {
	mu       sync.Mutex
	assigned []*api.Assignments
	pending  []*api.TaskStatus
	changed  chan struct{}
	logging  chan struct{}
	hanging  chan string   // the tasks of commands that hang
	free     chan struct{} // ends one of them
	hangs    chan struct{} // calls block until it is closed; nil: they don't
}

// stream is the engine's side of a session.
type stream = connect.BidiStream[api.AgentMessage, api.EngineMessage]

func (w *worker) Assign(m *api.Assignments) {
	w.hang()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.assigned = append(w.assigned, m)
}

// hang blocks while the host hangs.
func (w *worker) hang() {
	if w.hangs != nil {
		<-w.hangs
	}
}

func (w *worker) All() []*api.TaskStatus {
	return []*api.TaskStatus{{TaskId: "web.1#1", State: api.TaskState_TASK_STATE_RUNNING}}
}

func (w *worker) Statuses() []*api.TaskStatus {
	w.hang()
	w.mu.Lock()
	defer w.mu.Unlock()
	p := w.pending
	w.pending = nil
	return p
}

func (w *worker) Changed() <-chan struct{} { return w.changed }

func (w *worker) Logs(ctx context.Context, ask *api.LogRequest, send func(*api.LogBatch) error) error {
	if !ask.Follow {
		return send(&api.LogBatch{Subscription: ask.Subscription, End: true})
	}
	close(w.logging)
	<-ctx.Done()
	return ctx.Err()
}

type rig struct {
	*testing.T
	e        *engine
	w        *worker
	facts    *session.Facts
	volumes  *volumes
	requests requests
}

// socketsTo starts a server, and returns a transport and the address that lead to it.
func socketsTo(t *testing.T, h http.Handler) (http.RoundTripper, string) {
	return socketsWith(t, h, nil)
}

// socketsWith is socketsTo with the server's TLS settings.
func socketsWith(t *testing.T, h http.Handler, settings *tls.Config) (http.RoundTripper, string) {
	server := httptest.NewUnstartedServer(h)
	server.TLS = settings
	server.EnableHTTP2 = true
	server.StartTLS()
	tr := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ForceAttemptHTTP2: true}
	t.Cleanup(func() {
		tr.CloseIdleConnections()
		server.CloseClientConnections()
		server.Close()
	})
	return tr, server.Listener.Addr().String()
}

// pipesTo is like socketsTo, and works in synctest. Tests with frequent heartbeats need that: on the real clock, the
// agent would take a stall of the machine for a silent engine.
func pipesTo(_ *testing.T, h http.Handler) (http.RoundTripper, string) { return pipes{h}, "engine" }

// pipes passes gRPC calls directly to a handler. The handler's errors don't reach the client.
type pipes struct{ http.Handler }

func (p pipes) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.ProtoMajor = 2
	body, out := io.Pipe()
	context.AfterFunc(r.Context(), func() {
		r.Body.Close()
		out.CloseWithError(r.Context().Err())
	})
	go func() {
		defer out.Close()
		p.ServeHTTP(pipedResponse{httptest.NewRecorder(), out}, r)
	}()
	header := http.Header{"Content-Type": {"application/grpc"}}
	trailer := http.Header{"Grpc-Status": {"0"}}
	return &http.Response{StatusCode: http.StatusOK, ProtoMajor: 2, Header: header, Body: body, Trailer: trailer}, nil
}

type pipedResponse struct {
	*httptest.ResponseRecorder
	out io.Writer
}

func (w pipedResponse) Write(b []byte) (int, error) { return w.out.Write(b) }

func begin(t *testing.T) *rig { return beginOver(t, socketsTo) }

func beginOver(t *testing.T, link func(*testing.T, http.Handler) (http.RoundTripper, string)) *rig {
	r := &rig{
		T: t,
		e: &engine{
			sessions: make(chan *stream), end: make(chan error),
			logs: make(chan *api.LogBatch, 10), rude: make(chan bool),
		},
		w: &worker{
			changed: make(chan struct{}, 1), logging: make(chan struct{}),
			hanging: make(chan string, 10), free: make(chan struct{}),
		},
		facts:   session.NewFacts(&api.NodeFacts{Hostname: "h"}),
		volumes: &volumes{followed: make(chan *api.VolumeOrders, 100)},
	}
	mux := http.NewServeMux()
	mux.Handle(apiconnect.NewAgentServiceHandler(r.e))
	tr, address := link(t, mux)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() {
		done <- session.Run(ctx, session.Config{
			NodeID: "n1", Name: "one", Client: &http.Client{Transport: tr},
			Engines:  func() []string { return []string{address} },
			Worker:   r.w,
			Volumes:  r.volumes,
			Backups:  &backups{},
			Requests: &r.requests,
			Facts:    r.facts,
			Logger:   slog.New(slog.DiscardHandler),
		})
	}()
	t.Cleanup(func() {
		cancel()
		if err := <-done; !errors.Is(err, context.Canceled) {
			t.Errorf("Run: %v", err)
		}
	})
	return r
}

// welcome accepts the next session, checks its hello and answers it.
func (r *rig) welcome(beat time.Duration) *stream {
	r.Helper()
	var s *stream
	select {
	case s = <-r.e.sessions:
	case <-time.After(time.Minute):
		r.Fatal("no session")
	}
	h := r.receive(s).GetHello()
	if h.GetNodeId() != "n1" || h.Name != "one" || h.Facts.GetHostname() != "h" ||
		len(h.Running) != 1 || h.Running[0].TaskId != "web.1#1" {
		r.Errorf("hello: %v", h)
	}
	welcome := &api.Welcome{Heartbeat: durationpb.New(beat)}
	r.send(s, &api.EngineMessage{Kind: &api.EngineMessage_Welcome{Welcome: welcome}})
	return s
}

func (r *rig) send(s *stream, m *api.EngineMessage) {
	r.Helper()
	if err := s.Send(m); err != nil {
		r.Fatal(err)
	}
}

func (r *rig) receive(s *stream) *api.AgentMessage {
	r.Helper()
	m, err := s.Receive()
	if err != nil {
		r.Fatal(err)
	}
	return m
}

func TestHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := beginOver(t, pipesTo)
		const every = 200 * time.Millisecond
		s := r.welcome(every)
		start := time.Now()
		for range 5 {
			// Without messages, the agent would take the engine for dead.
			r.send(s, &api.EngineMessage{Kind: &api.EngineMessage_Membership{Membership: &api.Membership{}}})
			if r.receive(s).GetHeartbeat() == nil {
				t.Error("something else")
			}
		}
		if d := time.Since(start); d < 4*every {
			t.Errorf("5 heartbeats in %s", d)
		}
	})
}

// A host on which everything hangs still sends heartbeats and receives the engine's messages.
func TestHeartbeatsOfAHostThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := beginOver(t, pipesTo)
		r.w.hangs = make(chan struct{})
		const every = 500 * time.Millisecond
		s := r.welcome(every)
		r.w.changed <- struct{}{}
		for n := time.Duration(0); n*every < 2*(2*every+200*time.Millisecond); n++ {
			full := &api.Assignments{Full: true}
			r.send(s, &api.EngineMessage{Kind: &api.EngineMessage_Assignments{Assignments: full}})
			if m := r.receive(s); m.GetHeartbeat() == nil {
				t.Errorf("something else: %v", m)
			}
		}
		close(r.w.hangs)
		r.w.mu.Lock()
		r.w.pending = []*api.TaskStatus{{TaskId: "a"}}
		r.w.mu.Unlock()
		r.w.changed <- struct{}{}
		for r.receive(s).GetReport() == nil {
		}
	})
}

func TestChangedFactsAreSent(t *testing.T) {
	r := begin(t)
	s := r.welcome(time.Hour)
	r.facts.Set(&api.NodeFacts{Hostname: "h"}) // unchanged: nothing is sent
	r.facts.Set(&api.NodeFacts{Hostname: "h", Memory: 1})
	if got := r.receive(s).GetFacts(); got.GetMemory() != 1 {
		t.Errorf("got %v", got)
	}
}

// Every new session starts with the statuses of all tasks.
func TestReconnects(t *testing.T) {
	r := begin(t)
	for range 3 {
		s := r.welcome(time.Hour)
		r.send(s, &api.EngineMessage{Kind: &api.EngineMessage_Assignments{Assignments: &api.Assignments{Full: true}}})
		r.e.end <- connect.NewError(connect.CodeUnavailable, errors.New("the session is over"))
	}
	r.welcome(time.Hour)
	r.w.mu.Lock()
	defer r.w.mu.Unlock()
	if len(r.w.assigned) != 3 {
		t.Errorf("%d assignments", len(r.w.assigned))
	}
}

// The agent reconnects if the engine's first message is not a welcome.
func TestNoWelcome(t *testing.T) {
	r := begin(t)
	r.e.rude <- true
	r.welcome(time.Hour)
}

func TestReports(t *testing.T) {
	r := begin(t)
	s := r.welcome(time.Hour)
	r.w.changed <- struct{}{} // nothing new: nothing is sent
	r.w.mu.Lock()
	r.w.pending = []*api.TaskStatus{{TaskId: "a"}, {TaskId: "b"}}
	r.w.mu.Unlock()
	r.w.changed <- struct{}{}
	if got := r.receive(s).GetReport().GetStatuses(); len(got) != 2 {
		t.Errorf("got %v", got)
	}
}

func TestLogs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := beginOver(t, pipesTo)
		s := r.welcome(200 * time.Millisecond)
		r.send(s, &api.EngineMessage{Kind: &api.EngineMessage_Logs{Logs: &api.LogRequest{Subscription: "once"}}})
		if b := <-r.e.logs; b.Subscription != "once" || !b.End {
			t.Errorf("got %v", b)
		}
		// A request with Follow doesn't block the session, and ends when it is canceled.
		follow := &api.LogRequest{Subscription: "more", Follow: true}
		r.send(s, &api.EngineMessage{Kind: &api.EngineMessage_Logs{Logs: follow}})
		<-r.w.logging
		r.receive(s)
		cancel := &api.LogCancel{Subscription: "more"}
		r.send(s, &api.EngineMessage{Kind: &api.EngineMessage_LogCancel{LogCancel: cancel}})
		r.receive(s)
	})
}
