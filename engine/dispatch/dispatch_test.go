package dispatch_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/control/loop"
	"orch/engine/dispatch"
	"orch/engine/security/ca"
	"orch/engine/security/seal"
	"orch/engine/state"
	"orch/engine/store"
)

// rig is a dispatcher behind a TLS server on a network in memory, on a real store in memory.
type rig struct {
	*testing.T
	store     *store.Store
	gate      *gate
	authority *ca.Authority
	key       seal.Key
	d         *dispatch.Dispatcher
	server    *httptest.Server

	confinedTo string // of the releases that deploy commits
}

// gate is the dispatcher's store: it counts reports, and can delay or refuse them.
type gate struct {
	*store.Store
	reports atomic.Int64
	held    atomic.Pointer[chan struct{}]
	refuse  atomic.Int64
	// volumes, if set, is called before each change of volumes. Its error refuses the change.
	volumes    atomic.Pointer[func() error]
	refuseWork atomic.Int64 // like refuse, for changes of backups
}

func (g *gate) Propose(ctx context.Context, c *api.Command) (state.Result, error) {
	if c.GetReports() != nil {
		g.reports.Add(1)
		if held := g.held.Load(); held != nil {
			<-*held
		}
		if g.refuse.Add(-1) >= 0 {
			return state.Result{}, errors.New("no space left on device")
		}
	}
	if before := g.volumes.Load(); before != nil && c.GetChangeVolumes() != nil {
		if err := (*before)(); err != nil {
			return state.Result{}, err
		}
	}
	if c.GetChangeBackups() != nil && g.refuseWork.Add(-1) >= 0 {
		return state.Result{}, errors.New("no space left on device")
	}
	return g.Store.Propose(ctx, c)
}

// bubble runs a test on a simulated clock. On the real one, a stall of the machine would look like a silent agent.
func bubble(t *testing.T, test func(*testing.T, *rig)) {
	synctest.Test(t, func(t *testing.T) { test(t, newRig(t)) })
}

func newRig(t *testing.T) *rig {
	r := &rig{T: t}
	var err error
	r.store, err = store.Open(store.Config{
		NodeID: "e", Layer: store.NewLayer(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1}, &tls.Config{}),
	})
	r.check(err)
	r.check(r.store.Bootstrap())
	for !<-r.store.Leading() {
	}
	r.authority, err = ca.New()
	r.check(err)
	r.key = seal.Key{1, 2, 3}
	r.gate = &gate{Store: r.store}
	log := slog.New(slog.DiscardHandler)
	r.d = &dispatch.Dispatcher{Store: r.gate, Open: r.key.Open, Logger: log}
	driver := loop.Driver{Watch: func() loop.Watcher { return r.store.Watch() }, Logger: log}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { defer close(done); driver.Run(ctx, loop.Loop{Run: r.d.Run, Early: true}) }()
	mux := http.NewServeMux()
	mux.Handle(apiconnect.NewAgentServiceHandler(r.d))
	w, err := r.authority.Wallet(ca.Subject{Role: ca.Engine, ID: "e"})
	r.check(err)
	r.server = httptest.NewTestServer(t, w.Middleware(dispatch.SmallBuffers(mux)))
	r.server.EnableHTTP2 = true
	r.server.TLS = w.Server()
	r.server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelInfo)
	t.Cleanup(func() {
		cancel()
		<-done
		r.server.CloseClientConnections()
		r.server.Close()
		r.check(r.store.Close())
	})
	r.eventually("the dispatcher accepts sessions", func() bool { return r.d.Followed().InFlight != nil })
	return r
}

func (r *rig) check(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *rig) do(c *api.Command) {
	r.Helper()
	c.Time, c.Version = timestamppb.Now(), state.CommandSet
	_, err := r.store.Propose(r.Context(), c)
	r.check(err)
}

func (r *rig) client(w *ca.Wallet) apiconnect.AgentServiceClient {
	r.Helper()
	dialTLS := r.server.Client().Transport.(*http.Transport).DialTLSContext
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := dialTLS(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return c.(*tls.Conn).NetConn(), nil // no handshake has begun, so it can use the wallet's certificate
	}
	tr := &http.Transport{DialContext: dial, TLSClientConfig: w.Client(ca.ProtoHTTP), ForceAttemptHTTP2: true}
	r.Cleanup(tr.CloseIdleConnections)
	return apiconnect.NewAgentServiceClient(&http.Client{Transport: tr}, "https://engine", connect.WithGRPC())
}

func (r *rig) as(role ca.Role, id string) apiconnect.AgentServiceClient {
	r.Helper()
	w, err := r.authority.Wallet(ca.Subject{Role: role, ID: id})
	r.check(err)
	return r.client(w)
}

// agent is the agent's side of a session.
type agent struct {
	*rig
	id      string
	client  apiconnect.AgentServiceClient
	stream  *connect.BidiStreamForClient[api.AgentMessage, api.EngineMessage]
	cancel  context.CancelFunc
	ended   <-chan struct{} // closed by cancel
	running sync.WaitGroup
	got     chan *api.EngineMessage // all messages but heartbeats, which may come at any time
	welcome *api.Welcome

	sending sync.Mutex // a stream takes one sender at a time
}

func (r *rig) hello(id string, running ...*api.TaskStatus) *agent {
	r.Helper()
	return r.greet(&api.Hello{NodeId: id, Name: id, Running: running})
}

func (r *rig) greet(h *api.Hello) *agent {
	r.Helper()
	a := r.open(h)
	if a.welcome = a.next().GetWelcome(); a.welcome.GetHeartbeat().AsDuration() != time.Second {
		r.Fatalf("not welcome: %v", a.welcome)
	}
	a.running.Go(a.sendHeartbeats)
	return a
}

// sendHeartbeats keeps the session open, which would otherwise end in any test that takes three seconds.
func (a *agent) sendHeartbeats() {
	tick := time.NewTicker(a.welcome.Heartbeat.AsDuration() / 2)
	defer tick.Stop()
	heartbeat := &api.AgentMessage{Kind: &api.AgentMessage_Heartbeat{Heartbeat: &api.Heartbeat{}}}
	for {
		select {
		case <-a.ended:
			return
		case <-tick.C:
			_ = a.trySend(heartbeat) // some tests have the engine end the session
		}
	}
}

// open sends a hello, without waiting for the answer. The agent sends no heartbeats.
func (r *rig) open(h *api.Hello) *agent {
	r.Helper()
	id := h.NodeId
	if r.store.View().Node(id) == nil {
		r.do(&api.Command{Kind: &api.Command_PutNode{
			PutNode: &api.Node{Id: id, Name: id, Role: "agent", Availability: "active", Status: "down"},
		}})
	}
	a := &agent{rig: r, id: id, client: r.as(ca.Agent, id), got: make(chan *api.EngineMessage, 100)}
	var ctx context.Context
	ctx, a.cancel = context.WithCancel(r.Context())
	a.ended = ctx.Done()
	a.stream = a.client.Session(ctx)
	a.send(&api.AgentMessage{Kind: &api.AgentMessage_Hello{Hello: h}})
	a.running.Go(func() {
		for {
			m, err := a.stream.Receive()
			if err != nil {
				close(a.got)
				return
			}
			if m.GetHeartbeat() == nil {
				a.got <- m
			}
		}
	})
	r.Cleanup(a.leave)
	return a
}

func (a *agent) leave() {
	a.cancel()
	a.sending.Lock()
	_ = a.stream.CloseRequest() // a context alone doesn't end it
	a.sending.Unlock()
	a.running.Wait()
}

func (a *agent) send(m *api.AgentMessage) { a.Helper(); a.check(a.trySend(m)) }

func (a *agent) trySend(m *api.AgentMessage) error {
	a.sending.Lock()
	defer a.sending.Unlock()
	return a.stream.Send(m)
}

func (a *agent) report(s ...*api.TaskStatus) {
	a.send(&api.AgentMessage{Kind: &api.AgentMessage_Report{Report: &api.ReportStatus{NodeId: "forged", Statuses: s}}})
}

func (a *agent) next() *api.EngineMessage {
	a.Helper()
	select {
	case m, ok := <-a.got:
		if !ok {
			a.Fatal("the session ended")
		}
		return m
	case <-time.After(10 * time.Second):
		a.Fatal("nothing came")
	}
	return nil
}

// sync returns once the engine has received all that the agent has sent. It drops the engine's messages until then.
func (a *agent) sync() {
	a.Helper()
	answered := make(chan error, 1)
	go func() {
		_, err := a.d.Ask(a.Context(), a.id, &api.Ask{})
		answered <- err
	}()
	var ask *api.Ask
	for ask == nil {
		ask = a.next().GetAsk()
	}
	a.send(&api.AgentMessage{Kind: &api.AgentMessage_Answer{Answer: &api.Answer{Id: ask.Id}}})
	a.check(<-answered)
}

func (a *agent) assignments() *api.Assignments {
	a.Helper()
	m := a.next()
	if m.GetAssignments() == nil {
		a.Fatalf("something else came: %v", m)
	}
	return m.GetAssignments()
}

func (r *rig) eventually(what string, is func() bool) {
	r.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	deadline := time.After(10 * time.Second)
	for !is() {
		select {
		case <-tick.C:
		case <-deadline:
			r.Fatal("it never came to pass: " + what)
		}
	}
}

// deploy commits a release with one service of n slots and a secret.
func (r *rig) deploy(n int) {
	r.Helper()
	id := state.SecretID("web", "password")
	sealed, err := r.key.Seal(id, []byte("s3cret"))
	r.check(err)
	digest := r.key.Digest(id, []byte("s3cret"))
	task := &api.TaskSpec{
		Runtime: "process", Command: []string{"sleep"}, Networks: []string{"net"},
		Secrets: []*api.FileRef{{Name: "password", Path: "/p", Mode: 0o400, Digest: digest}},
		Configs: []*api.FileRef{{Name: "conf", Path: "/c", Digest: "d1"}},
		Mounts:  []*api.Mount{{Type: "volume", Source: "vol", Target: "/v"}},
	}
	r.do(&api.Command{Kind: &api.Command_PutRelease{PutRelease: &api.PutRelease{
		Release: &api.Release{Stack: "web", BundleHash: "b", ConfinedTo: r.confinedTo, Spec: &api.StackSpec{
			Name:     "web",
			Services: []*api.ServiceSpec{{Name: "app", Mode: "replicated", Replicas: int32(n), Task: task}},
			Configs:  []*api.ConfigSpec{{Name: "conf", Content: []byte("x=1"), Digest: "d1"}},
			Networks: []*api.NetworkSpec{{Name: "net"}},
			Volumes:  []*api.VolumeSpec{{Name: "vol", Backup: &api.BackupSpec{Target: "offsite"}}},
		}},
		Bundle: &api.Bundle{Hash: "b"}, Versions: map[string]string{"app": "v1"},
		Secrets: []*api.SecretValue{{Stack: "web", Name: "password", Sealed: sealed, Digest: digest}},
	}}})
}

// assign creates a task of slot i on node.
func (r *rig) assign(i int, node string) string {
	r.Helper()
	slot := fmt.Sprintf("web/app.%d", i)
	id := slot + "#1"
	r.do(&api.Command{Kind: &api.Command_Changes{Changes: &api.Changes{
		PutSlots: []*api.Slot{{Id: slot, ServiceId: "web/app", Key: fmt.Sprint(i), Version: "v1"}},
		Create: []*api.Task{{
			Id: id, ServiceId: "web/app", SlotId: slot, Attempt: 1, Version: "v1",
			Desired: api.TaskDesired_TASK_DESIRED_RUN,
			Status:  &api.TaskStatus{TaskId: id, State: api.TaskState_TASK_STATE_PENDING},
		}},
		Change: []*api.TaskChange{{Id: id, NodeId: node}},
	}}})
	return id
}

func (r *rig) task(id string) *api.Task { return r.store.View().Task(id) }

func running(id string) *api.TaskStatus {
	return &api.TaskStatus{TaskId: id, State: api.TaskState_TASK_STATE_RUNNING, Ready: true}
}

// The first message has all tasks, later ones the changes; a task comes with all that it needs.
func TestFullThenDeltas(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.deploy(2)
		a := r.hello("n1")
		if m := a.assignments(); !m.Full || len(m.Tasks) != 0 {
			t.Fatalf("got %v", m)
		}
		one := r.assign(1, "n1")
		m := a.assignments()
		if m.Full || len(m.Tasks) != 1 {
			t.Fatalf("got %v", m)
		}
		as := m.Tasks[0]
		if as.TaskId != one || as.Desired != api.TaskDesired_TASK_DESIRED_RUN || as.Stack != "web" ||
			as.Service != "app" || as.Slot != "web/app.1" ||
			as.Spec.GetRuntime() != "process" || len(as.Networks) != 1 || len(as.Volumes) != 1 ||
			as.Volumes[0].Backup != nil {
			t.Errorf("got %v", as)
		}
		if len(as.Files) != 2 || string(as.Files[0].Content) != "x=1" || as.Files[0].Secret ||
			string(as.Files[1].Content) != "s3cret" || !as.Files[1].Secret || as.Files[1].Mode != 0o400 {
			t.Errorf("got %v", as.Files)
		}
		r.assign(2, "other") // not this node's
		r.do(&api.Command{Kind: &api.Command_Changes{
			Changes: &api.Changes{Change: []*api.TaskChange{{Id: one, Desired: api.TaskDesired_TASK_DESIRED_STOP}}},
		}})
		m = a.assignments()
		if m.Full || len(m.Tasks) != 1 || m.Tasks[0].TaskId != one ||
			m.Tasks[0].Desired != api.TaskDesired_TASK_DESIRED_STOP || m.Tasks[0].Spec != nil {
			t.Errorf("got %v", m)
		}
		r.do(&api.Command{Kind: &api.Command_Changes{Changes: &api.Changes{DeleteTasks: []string{one}}}})
		if m = a.assignments(); m.Full || len(m.Tasks) != 0 || len(m.Removed) != 1 || m.Removed[0] != one {
			t.Errorf("got %v", m)
		}
		a.leave()
		b := r.hello("other")
		if m = b.assignments(); !m.Full || len(m.Tasks) != 1 || m.Tasks[0].TaskId != "web/app.2#1" {
			t.Errorf("got %v", m)
		}
	})
}

// A session is only open to an agent of this cluster, and only for its own node.
func TestStrangersAreRefused(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		try := func(c apiconnect.AgentServiceClient, h *api.AgentMessage) error {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			s := c.Session(ctx)
			_ = s.Send(h) // the response has the error
			_, err := s.Receive()
			return err
		}
		hello := func(id string) *api.AgentMessage {
			return &api.AgentMessage{Kind: &api.AgentMessage_Hello{Hello: &api.Hello{NodeId: id, Name: id}}}
		}
		if err := try(r.as(ca.Agent, "n1"), hello("n2")); connect.CodeOf(err) != connect.CodePermissionDenied {
			t.Errorf("another node's id: %v", err)
		}
		if err := try(r.as(ca.Operator, "n1"), hello("n1")); connect.CodeOf(err) != connect.CodePermissionDenied {
			t.Errorf("an operator: %v", err)
		}
		if err := try(r.as(ca.Agent, "n1"), &api.AgentMessage{}); connect.CodeOf(err) != connect.CodeInvalidArgument {
			t.Errorf("no hello: %v", err)
		}
		other, err := ca.New()
		r.check(err)
		foreign, err := other.Wallet(ca.Subject{Role: ca.Agent, ID: "n1"})
		r.check(err)
		creds := foreign.Credentials()
		creds.Roots = [][]byte{r.authority.Certificate()} // it trusts us; we don't trust it
		r.check(foreign.Set(creds))
		if err := try(r.client(foreign), hello("n1")); err == nil {
			t.Error("a certificate of another CA was let in")
		}
		if nodes := r.store.View().Nodes(); len(nodes) != 0 {
			t.Errorf("nodes: %v", nodes)
		}
	})
}

func TestStatuses(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.deploy(2)
		one, two := r.assign(1, "n1"), r.assign(2, "n2")
		a := r.hello("n1", running(one), running(two))
		if s := r.task(one).Status; !s.Ready {
			t.Error("the hello's statuses are not there when the session begins")
		}
		if s := r.task(two).Status; s.State != api.TaskState_TASK_STATE_ASSIGNED {
			t.Errorf("it spoke for another node: %v", s)
		}
		a.report(running(two), &api.TaskStatus{TaskId: one, State: api.TaskState_TASK_STATE_FAILED, Message: "boom"},
			running("web/app.9#1"))
		r.eventually("the report", func() bool { return r.task(one).Status.Message == "boom" })
		if s := r.task(two).Status; s.State != api.TaskState_TASK_STATE_ASSIGNED {
			t.Errorf("it spoke for another node: %v", s)
		}
		if n := r.store.View().Node("n1"); n.Status != "up" {
			t.Errorf("got %v", n)
		}
	})
}

// Reports that arrive while an entry is being committed are batched for the next one.
func TestReportsAreBatched(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.deploy(50)
		a := r.hello("n1")
		var ids []string
		for i := range 50 {
			ids = append(ids, r.assign(i, "n1"))
		}
		held := make(chan struct{})
		r.gate.held.Store(&held)
		before := r.gate.reports.Load()
		a.report(running(ids[0]))
		r.eventually("the first entry", func() bool { return r.gate.reports.Load() == before+1 })
		for _, id := range ids[1:] {
			a.report(running(id))
		}
		a.sync()
		close(held)
		r.gate.held.Store(nil)
		r.eventually("all", func() bool {
			for _, id := range ids {
				if !r.task(id).Status.GetReady() {
					return false
				}
			}
			return true
		})
		if n := r.gate.reports.Load() - before; n == 50 {
			t.Errorf("50 reports took %d entries", n)
		}
	})
}

// Reports that the store refused are retried.
func TestRefusedReportsComeAgain(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.deploy(1)
		one := r.assign(1, "n1")
		a := r.hello("n1")
		r.gate.refuse.Store(2)
		a.report(running(one))
		r.eventually("the report", func() bool { return r.task(one).Status.GetReady() })
	})
}

// The node of a silent agent is down three seconds after its last message; when the agent reconnects,
// the node is up immediately.
func TestSilence(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		began := time.Now()
		a := r.open(&api.Hello{NodeId: "n1", Name: "n1"})
		a.next() // the welcome
		a.assignments()
		r.eventually("down", func() bool { return r.store.View().Node("n1").Status == "down" })
		if d := time.Since(began); d < 2900*time.Millisecond {
			t.Errorf("it took %s", d)
		}
		for m := range a.got { // ends with the session
			t.Errorf("it got %v", m)
		}
		r.hello("n1")
		if n := r.store.View().Node("n1"); n.Status != "up" || n.StatusReason != "" {
			t.Errorf("got %v", n)
		}
	})
}

func TestHeartbeatsKeepANodeUp(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		a := r.hello("n1")
		a.assignments()
		r.open(&api.Hello{NodeId: "silent", Name: "silent"}).next()
		index := r.store.View().Index() + 1 // for marking the silent node as down
		r.eventually("the later node is down", func() bool { return r.store.View().Node("silent").Status == "down" })
		if r.store.View().Node("n1").Status != "up" || r.store.View().Index() != index {
			t.Errorf("node %v, %d entries", r.store.View().Node("n1"), r.store.View().Index()-index)
		}
	})
}

// The newer session of a node ends the older one.
func TestNewerSessionWins(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		a := r.hello("n1")
		a.assignments()
		b := r.hello("n1")
		b.assignments()
		if m, ok := <-a.got; ok {
			t.Errorf("the older one got %v", m)
		}
		r.deploy(1)
		r.assign(1, "n1")
		if m := b.assignments(); len(m.Tasks) != 1 {
			t.Errorf("got %v", m)
		}
	})
}

// logs requests the logs of tasks on nodes and collects them.
func (r *rig) logs(ctx context.Context, nodes ...string) (wait func() (string, error)) {
	byNode := map[string][]string{}
	for _, n := range nodes {
		byNode[n] = []string{"t"}
	}
	var text strings.Builder
	done := make(chan error, 1)
	go func() {
		done <- r.d.Logs(ctx, byNode, &api.LogRequest{Tail: -1}, func(b *api.LogBatch) error {
			for _, l := range b.Lines {
				fmt.Fprintf(&text, "%s\n", l.Text)
			}
			if b.Error != "" {
				fmt.Fprintf(&text, "! %s\n", b.Error)
			}
			return nil
		})
	}()
	return func() (string, error) {
		select {
		case err := <-done:
			return text.String(), err
		case <-time.After(10 * time.Second):
			r.Fatal("the logs never ended")
			return "", nil
		}
	}
}

func (a *agent) publish(lines ...string) {
	a.Helper()
	ask := a.next().GetLogs()
	if ask == nil {
		a.Fatal("not asked for logs")
	}
	s := a.client.PublishLogs(a.Context())
	for _, l := range lines {
		a.check(s.Send(&api.LogBatch{Subscription: ask.Subscription, Lines: []*api.LogLine{{Text: []byte(l)}}}))
	}
	a.check(s.Send(&api.LogBatch{Subscription: ask.Subscription, End: true}))
	_, err := s.CloseAndReceive()
	a.check(err)
	if c := a.next().GetLogCancel(); c.GetSubscription() != ask.Subscription {
		a.Errorf("the subscription was not cancelled: %v", c)
	}
}

func TestLogs(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		a := r.hello("n1")
		a.assignments()
		wait := r.logs(t.Context(), "n1", "away")
		a.publish("one", "two")
		text, err := wait()
		r.check(err)
		if !strings.Contains(text, "one\ntwo\n") ||
			!strings.Contains(text, "! node away isn't connected: the logs of 1 of its tasks are missing\n") {
			t.Errorf("got %q", text)
		}
	})
}

// A node that disconnects before its first line does not block the others' logs.
func TestLogsEndWhenANodeGoes(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		a := r.hello("n1")
		a.assignments()
		wait := r.logs(t.Context(), "n1")
		if a.next().GetLogs() == nil {
			t.Fatal("not asked")
		}
		a.leave()
		text, err := wait()
		r.check(err)
		if text != "! node n1 disconnected: its logs may be incomplete\n" {
			t.Errorf("got %q", text)
		}
	})
}

func TestLogsEndWithTheirContext(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		a := r.hello("n1")
		a.assignments()
		ctx, cancel := context.WithCancel(t.Context())
		wait := r.logs(ctx, "n1")
		ask := a.next().GetLogs()
		cancel()
		if _, err := wait(); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v", err)
		}
		if c := a.next().GetLogCancel(); c.GetSubscription() != ask.GetSubscription() {
			t.Errorf("got %v", c)
		}
		s := a.client.PublishLogs(t.Context())
		_ = s.Send(&api.LogBatch{Subscription: ask.Subscription, End: true})
		if _, err := s.CloseAndReceive(); connect.CodeOf(err) != connect.CodeNotFound {
			t.Errorf("lines without a request: %v", err)
		}
	})
}

// A node that is marked down while its new session starts is marked up again: no other event would do
// it.
func TestMarkedDownUnderASession(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		a := r.hello("n1")
		a.assignments()
		r.do(&api.Command{
			Kind: &api.Command_SetNode{SetNode: &api.SetNode{Id: "n1", Status: "down", StatusReason: "late"}},
		})
		r.eventually("up", func() bool { return r.store.View().Node("n1").Status == "up" })
	})
}
