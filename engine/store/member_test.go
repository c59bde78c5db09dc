package store_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"orch/engine/security/ca"
	"orch/engine/store"
)

// member is one engine's store behind a TLS port of its own.
type member struct {
	id, dir, address string
	host             string // of address
	timing           store.Timing
	key              []byte // that its folder is encrypted with
	network          *network
	fail             func() error // writes of its log; nil: they succeed
	server, dial     *tls.Config
	listener         net.Listener
	layer            *store.Layer
	running          atomic.Pointer[store.Store]
	paused           atomic.Bool // clients on its host send nothing
	serving          sync.WaitGroup
	stopped          chan struct{}
}

// store returns the member's store, or nil while it doesn't run.
func (m *member) store() *store.Store { return m.running.Load() }

func (m *member) config() store.Config {
	c := config(m.dir)
	c.NodeID, c.Address, c.Layer, c.Timing, c.Key = m.id, m.address, tap{m.layer, m.network, m.id}, m.timing, m.key
	c.TrailingLogs, c.Replicated = 10, true
	if m.fail != nil {
		c = store.FailWrites(c, m.fail)
	}
	return c
}

func (m *member) start(t testing.TB) {
	t.Helper()
	l, err := net.Listen("tcp", m.address)
	if err != nil {
		t.Fatal(err)
	}
	m.listener, m.address = l, l.Addr().String()
	m.layer = store.NewLayer(l.Addr(), m.dial)
	m.network.here(m.id, m.address)
	m.serving.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			m.serving.Go(func() { m.layer.Serve(tls.Server(c, m.server)) })
		}
	})
	s := open(t, m.config())
	m.stopped = make(chan struct{})
	m.serving.Go(func() {
		for {
			select { // raft waits for who doesn't listen
			case <-s.Leading():
			case <-m.stopped:
				return
			}
		}
	})
	m.running.Store(s)
}

// stop ends a member as its operator would.
func (m *member) stop(t testing.TB) {
	t.Helper()
	m.end(t, (*store.Store).Close)
}

// kill stops it like a crash: nothing that it sends arrives any more.
func (m *member) kill(t testing.TB) {
	t.Helper()
	m.network.away(m.id)
	m.end(t, (*store.Store).Kill)
}

func (m *member) end(t testing.TB, how func(*store.Store) error) {
	t.Helper()
	s := m.running.Swap(nil)
	m.listener.Close()
	if err := how(s); err != nil {
		t.Error(err)
	}
	m.network.away(m.id)
	m.layer.Close()
	close(m.stopped)
	m.serving.Wait()
}

// move gives a stopped member another address.
func (m *member) move() { m.address = net.JoinHostPort(m.host, "0") }

// wipe gives it an empty directory.
func (m *member) wipe(t testing.TB) { m.dir = t.TempDir() }

// group is several members and the network between them. They stop with the test.
type group struct {
	*network
	authority *ca.Authority
	timing    store.Timing
	fail      func() error // of members that are added
	all       []*member
}

// quick makes elections, and so tests, quick.
var quick = store.Timing{
	Heartbeat: 150 * time.Millisecond, Election: 150 * time.Millisecond, Lease: 100 * time.Millisecond,
}

// patient keeps a busy machine from causing elections. Followers may then learn of the last commit a minute late, so
// agree and converge don't suit it.
var patient = store.Timing{Heartbeat: time.Minute, Election: time.Minute, Lease: time.Minute}

func newGroup(t testing.TB, timing store.Timing, ids ...string) *group {
	t.Helper()
	a, err := ca.New()
	if err != nil {
		t.Fatal(err)
	}
	g := &group{network: newNetwork(), authority: a, timing: timing}
	t.TempDir() // the first call registers the removal of all folders, which has to come after the members stop
	t.Cleanup(func() {
		g.heal()
		for _, m := range g.all {
			if m.store() == nil {
				continue
			}
			if timing == patient {
				m.kill(t) // a handover would make the others wait for an engine that has stopped
			} else {
				m.stop(t)
			}
		}
	})
	for _, id := range ids {
		g.add(t, id)
	}
	return g
}

var hosts atomic.Uint32

// add starts another member, which is in no cluster yet. Each has its own host address, so that no other
// process takes its port while it is down. Every second one's directory is encrypted.
func (g *group) add(t testing.TB, id string) *member {
	t.Helper()
	n := hosts.Add(1)
	m := &member{
		id: id, dir: t.TempDir(), timing: g.timing, network: g.network, fail: g.fail,
		host: fmt.Sprintf("127.77.%d.%d", n/250, n%250+1),
	}
	if n%2 == 0 {
		m.key = bytes.Repeat([]byte{byte(n)}, 32)
	}
	w, err := g.authority.Wallet(ca.Subject{Role: ca.Engine, ID: id})
	if err != nil {
		t.Fatal(err)
	}
	m.server, m.dial = w.Server(), w.Client(ca.ProtoRaft)
	m.move()
	m.start(t)
	g.all = append(g.all, m)
	return m
}

// trio is a cluster of three.
func trio(t testing.TB) *group {
	t.Helper()
	g := newGroup(t, quick, "a", "b", "c")
	g.form(t)
	return g
}

// form makes all members voters of one cluster, which the first creates.
func (g *group) form(t testing.TB) {
	t.Helper()
	first := g.all[0].store()
	if err := first.Bootstrap(); err != nil {
		t.Fatal(err)
	}
	eventually(t, first.Leads)
	for _, m := range g.all[1:] {
		g.join(t, m)
	}
	// A promotion is committed before every member has it, and raft refuses its vote to a candidate that it knows as a
	// nonvoter. Until all agree, the loss of the leader can leave the others without one.
	eventually(t, func() bool {
		return !slices.ContainsFunc(g.all, func(m *member) bool {
			return !slices.Equal(m.store().Members(), first.Members())
		})
	})
}

// asks calls do with the leader's store until it succeeds.
func (g *group) asks(t testing.TB, do func(context.Context, *store.Store) error) {
	t.Helper()
	eventually(t, func() bool {
		for _, m := range g.all {
			s := m.store()
			if s == nil || !s.Leads() {
				continue
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			err := do(ctx, s)
			cancel()
			if err == nil {
				return true
			}
			if !errors.Is(err, store.ErrNotLeader) && !errors.Is(err, store.ErrLost) {
				t.Logf("%s: %v", m.id, err)
			}
		}
		return false
	})
}

// join adds a member like engines do: it catches up before it gets a vote.
func (g *group) join(t testing.TB, m *member) {
	t.Helper()
	g.asks(t, func(ctx context.Context, s *store.Store) error { return s.AddNonvoter(ctx, m.id, m.address) })
	eventually(t, func() bool { return m.store().Applied() > 0 })
	g.asks(t, func(ctx context.Context, s *store.Store) error { return s.AddVoter(ctx, m.id, m.address) })
}

// remove removes a member.
func (g *group) remove(t testing.TB, m *member) {
	t.Helper()
	g.asks(t, func(ctx context.Context, s *store.Store) error { return s.Remove(ctx, m.id) })
}

// put proposes until it succeeds. After ErrLost the command may have been committed, but putNode is
// idempotent.
func (g *group) put(t testing.TB, names ...string) {
	t.Helper()
	for _, name := range names {
		g.asks(t, func(ctx context.Context, s *store.Store) error {
			_, err := s.Propose(ctx, putNode(name))
			return err
		})
	}
}

// leader waits for a leader that a majority follows.
func (g *group) leader(t testing.TB) *member {
	t.Helper()
	var found *store.Store
	g.asks(t, func(ctx context.Context, s *store.Store) error {
		found = s
		return s.Verify(ctx)
	})
	for _, m := range g.all {
		if m.store() == found {
			return m
		}
	}
	t.Fatal("the leader has ended")
	return nil
}

// awaitFollowing waits until m names another member as the leader, and that one leads. The leader may change meanwhile.
func (g *group) awaitFollowing(t testing.TB, m *member) {
	t.Helper()
	eventually(t, func() bool {
		id, _ := m.store().Leader()
		return slices.ContainsFunc(g.others(m), func(o *member) bool { return o.id == id && o.store().Leads() })
	})
}

// others returns all members except those.
func (g *group) others(those ...*member) []*member {
	var left []*member
	for _, m := range g.all {
		is := false
		for _, o := range those {
			is = is || o == m
		}
		if !is {
			left = append(left, m)
		}
	}
	return left
}

// links returns the links between m and the others, in both directions.
func (g *group) links(m *member) []link {
	var all []link
	for _, o := range g.others(m) {
		all = append(all, link{m.id, o.id}, link{o.id, m.id})
	}
	return all
}

// agree waits until members have the same state, with the given number of nodes.
func agree(t testing.TB, all []*member, nodes int) {
	t.Helper()
	eventually(t, func() bool {
		first := dump(t, all[0].store())
		for _, m := range all {
			if len(m.store().View().Nodes()) != nodes || !bytes.Equal(dump(t, m.store()), first) {
				return false
			}
		}
		return true
	})
}

// converge commits a last change, waits until all members have applied it, and compares their states.
func (g *group) converge(t testing.TB) {
	t.Helper()
	g.put(t, "end")
	var states [][]byte
	within(t, "the last change", func() bool {
		states = nil
		index := g.all[0].store().View().Index()
		for _, m := range g.all {
			var b bytes.Buffer
			v := m.store().View()
			if v.Node("end") == nil || v.Index() != index {
				return false
			}
			if err := v.WriteRaftSnapshot(&b); err != nil {
				t.Fatal(err)
			}
			states = append(states, b.Bytes())
		}
		return true
	})
	for i, m := range g.all {
		if !bytes.Equal(states[i], states[0]) {
			t.Errorf("%s and %s have different states", g.all[0].id, m.id)
		}
	}
}
