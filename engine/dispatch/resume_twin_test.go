package dispatch

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	client "orch/agent/session"
	"orch/engine/api"
	"orch/engine/api/packed"
	"orch/engine/control/loop"
	"orch/engine/simulate"
	"orch/engine/state"
)

// host is an agent with the real memory of sessions. Its worker takes assignments as Worker.Assign and actor.assign in
// agent/worker do.
type host struct {
	memory   client.Memory
	table    mirror
	tasks    map[string]*api.Assignment
	statuses map[string]*api.TaskStatus // of the tasks that it has observed

	session *session // nil: it has none
	known   *delivered
	unread  []*api.EngineMessage
	got     struct{ tasks, rows, statuses int } // in this session
}

func newHost() *host {
	return &host{tasks: map[string]*api.Assignment{}, statuses: map[string]*api.TaskStatus{}}
}

// twin returns a host with the same tasks that can't resume.
func (h *host) twin() *host {
	return &host{tasks: maps.Clone(h.tasks), statuses: maps.Clone(h.statuses)}
}

func (h *host) assign(t require.TestingT, m *api.Assignments) {
	listed := map[string]bool{}
	for _, as := range m.Tasks {
		listed[as.TaskId] = true
		old := h.tasks[as.TaskId]
		if old == nil || !proto.Equal(old.CreatedAt, as.CreatedAt) {
			require.NotNil(t, as.Spec, "%s is new to the worker", as.TaskId)
			h.tasks[as.TaskId] = as
			delete(h.statuses, as.TaskId)
			continue
		}
		a := proto.CloneOf(old)
		if as.Desired > a.Desired || as.Drained && !a.Drained {
			a.Desired, a.Drained = max(as.Desired, a.Desired), as.Drained
		}
		if as.Revision != "" && as.Revision != a.Revision {
			a.Revision, a.Files = as.Revision, as.Files
		}
		if s := as.Status; state.Ended(s.GetState()) && a.Status.GetState() < s.State {
			a.Status = s
		}
		a.Hold = a.Hold && as.Hold
		h.tasks[as.TaskId] = a
	}
	for id := range h.tasks {
		if m.Full && !listed[id] || slices.Contains(m.Removed, id) {
			delete(h.tasks, id)
			delete(h.statuses, id)
		}
	}
}

// read handles the first n of its unread messages. An older engine's have no stamps.
func (h *host) read(t require.TestingT, n int, older bool) {
	for _, m := range h.unread[:n] {
		m, err := packed.Unpack(m)
		require.NoError(t, err)
		if a := m.GetAssignments(); a != nil {
			h.got.tasks += len(a.Tasks)
			h.assign(t, h.memory.Assign(a))
		}
		if e := m.GetEndpoints(); e != nil {
			if older {
				e.Stamps = nil
			}
			h.got.rows += len(e.Endpoints) + len(e.Services) + len(e.Networks) + len(e.Nodes) + len(e.Certificates)
			h.memory.Follow(e)
			h.table.take(e)
		}
	}
	h.unread = h.unread[n:]
}

// leaders is a simulated cluster whose leaders serve the sessions of hosts, without a network.
type leaders struct {
	*fed
	d     *Dispatcher
	older bool // it stands for a leader that ignores Hello.resume
	hosts map[string]*host
}

func newLeaders(t require.TestingT, nodes ...string) *leaders {
	l := &leaders{fed: newFed(t, nodes...), hosts: map[string]*host{}}
	for _, id := range nodes {
		l.hosts[id] = newHost()
	}
	l.elect(false)
	return l
}

func (l *leaders) View() state.View { return l.State.View() }

func (l *leaders) Propose(context.Context, *api.Command) (state.Result, error) {
	panic("nothing is to be proposed")
}

// elect starts a new leader. All that the hosts haven't read is lost.
func (l *leaders) elect(older bool) {
	l.d, l.older = &Dispatcher{Store: l, Open: l.open, Logger: slog.New(slog.DiscardHandler)}, older
	l.feed, l.changes = l.d.start(), nil
	for _, h := range l.hosts {
		h.session, h.unread = nil, nil
	}
}

// dispatch runs a round for the first n changes.
func (l *leaders) dispatch(n int) {
	l.d.round(l.feed, loop.News{Changes: l.changes[:n]})
	l.changes = l.changes[n:]
}

// connect starts a session, and checks that the leader then knows all statuses of the host.
func (l *leaders) connect(node string, h *host) {
	hello := &api.Hello{NodeId: node, Follows: true, Unpacks: true}
	var all []*api.TaskStatus
	for _, id := range slices.Sorted(maps.Keys(h.statuses)) {
		all = append(all, h.statuses[id])
	}
	if h.memory.Offer(hello, all); l.older {
		hello.Resume = nil
	}
	kept, recalled := l.d.compare(hello)
	sent := slices.Concat(hello.Running, h.memory.Recall(&api.Recall{Tasks: recalled}))
	sent = append(sent, h.memory.Welcome(&api.Welcome{Resumes: !l.older})...)
	for _, s := range all {
		require.True(l.t, slices.Contains(sent, s) || proto.Equal(s, l.View().Task(s.TaskId).GetStatus()), "%v", s)
	}
	h.session, h.known, h.unread = newSession(hello, kept, time.Second), &delivered{kept: kept}, nil
	h.got.tasks, h.got.rows, h.got.statuses = 0, 0, len(sent)
	l.d.sessions[node] = h.session
	l.d.requestFullTable(h.session)
}

// send empties the outbox of a host's session.
func (l *leaders) send(h *host) {
	if h.session != nil {
		h.unread = append(h.unread, l.d.messages(h.session, h.known)...)
	}
}

// catchUp brings a host up to date.
func (l *leaders) catchUp(h *host) {
	l.dispatch(len(l.changes))
	l.send(h)
	h.read(l.t, len(h.unread), l.older)
}

// observe gives a host's tasks the statuses that the simulated agent has reported.
func (l *leaders) observe(h *host) {
	for id, as := range h.tasks {
		if t := l.View().Task(id); t != nil && proto.Equal(t.CreatedAt, as.CreatedAt) && !mutablePartOf(t).Lost {
			h.statuses[id] = t.Status
			if state.Ended(t.Status.GetState()) && as.Status.GetState() < t.Status.State {
				h.tasks[id] = proto.CloneOf(as)
				h.tasks[id].Status = t.Status
			}
		}
	}
}

// restore replaces the state by an earlier one, whose indexes are then used again.
func (l *leaders) restore(backup state.View) {
	w := simulate.From(backup, l.Now)
	w.Strategy, w.Committed = l.Strategy, l.Committed
	l.World = w
	l.elect(false)
}

// rotate deploys a service whose tasks reload a secret, and whose route has it, too.
func (l *leaders) rotate(value string) {
	svc := service("keyed", "x", "")
	svc.Replicas, svc.Task.Secrets = 2, []*api.FileRef{{Name: "key", Path: "/key", Digest: value, OnChange: "SIGHUP"}}
	svc.Routes = []*api.RouteSpec{{Host: "keyed.test", Path: "/", Port: 80, Tls: api.TLSOff}}
	svc.Routes[0].Digests = map[string]string{"key": value}
	_, err := l.ApplySource(simulate.Source{
		Spec: &api.StackSpec{
			Name: "k", Services: []*api.ServiceSpec{svc}, Networks: []*api.NetworkSpec{{Name: "x"}},
			Secrets: []*api.SecretSpec{{Name: "key", Digest: value}},
		},
		Secrets: []*api.SecretValue{{Stack: "k", Name: "key", Digest: value, Sealed: []byte(value)}},
	}, "run")
	require.NoError(l.t, err)
}

// change makes a random change of the state.
func (l *leaders) change(t *rapid.T, node string) {
	switch rapid.IntRange(0, 5).Draw(t, "change") {
	case 0:
		l.rotate(fmt.Sprint(rapid.IntRange(0, 2).Draw(t, "secret")))
	case 5:
		lost := &api.Changes{}
		for _, task := range l.View().TasksOn(node) {
			lost.Change = append(lost.Change, &api.TaskChange{Id: task.Id, Lost: true})
		}
		_, err := l.World.Propose(&api.Command{Kind: &api.Command_Changes{Changes: lost}})
		require.NoError(t, err)
	default:
		l.disturb(t, node)
	}
}

// A node that resumes ends with exactly what a full resync gives it, whatever it has missed.
func TestResumedNodesEqualResyncedOnes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		ids := []string{"a", "b"}
		l := newLeaders(t, ids...)
		backup := l.View()
		resume := func(node string) {
			h, twin := l.hosts[node], l.hosts[node].twin()
			l.connect(node, h)
			if rapid.IntRange(0, 3).Draw(t, "a change after the hello") == 3 {
				l.change(t, node)
				require.NoError(t, l.Settle())
				l.observe(h) // the simulated agent's reports stand for its own
				l.observe(twin)
			}
			l.catchUp(h)
			l.connect(node, twin)
			l.catchUp(twin)
			same(t, h.tasks, twin.tasks)
			h.table.equals(t, &twin.table)
			l.connect(node, h) // the twin has replaced its session
			l.catchUp(h)
		}
		for _, node := range ids {
			resume(node)
		}
		for range rapid.IntRange(5, 30).Draw(t, "steps") {
			node := rapid.SampledFrom(ids).Draw(t, "host")
			h := l.hosts[node]
			switch rapid.IntRange(0, 15).Draw(t, "event") {
			case 0:
				l.elect(rapid.IntRange(0, 3).Draw(t, "older") == 3)
			case 1:
				backup = l.View()
			case 2:
				l.restore(backup)
			case 4: // the agent restarts
				l.hosts[node] = newHost()
			case 5: // a crash that no leader has heard of
				for _, id := range slices.Sorted(maps.Keys(h.statuses))[:min(1, len(h.statuses))] {
					h.statuses[id] = &api.TaskStatus{TaskId: id, State: api.TaskState_TASK_STATE_FAILED}
				}
			case 6: // a session that may end at any point
				l.connect(node, h)
			case 7, 8:
				resume(node)
			default:
				l.change(t, node)
			}
			require.NoError(t, l.Advance(time.Duration(rapid.IntRange(0, 20).Draw(t, "seconds"))*time.Second))
			l.dispatch(rapid.IntRange(0, len(l.changes)).Draw(t, "changes"))
			for _, node := range ids {
				h := l.hosts[node]
				l.send(h)
				h.read(t, len(h.unread)-rapid.IntRange(0, len(h.unread)).Draw(t, "unread"), l.older)
				if !rapid.Bool().Draw(t, "unobserved") {
					l.observe(h)
				}
			}
		}
		if rapid.Bool().Draw(t, "failover") {
			l.elect(false)
		}
		for _, node := range ids {
			resume(node)
		}
	})
}

// A new leader and a node only send each other what has changed.
func TestResumingSendsOnlyChanges(t *testing.T) {
	l := newLeaders(t, "a", "b")
	l.deploy("s", service("web", "x", "a"), service("db", "y", "a"), service("cache", "y", "b"))
	require.NoError(t, l.Advance(time.Minute))
	h := l.hosts["a"]
	failover := func(tasks, rows, statuses int) {
		t.Helper()
		l.elect(false)
		l.connect("a", h)
		l.catchUp(h)
		require.Equal(t, []int{tasks, rows, statuses}, []int{h.got.tasks, h.got.rows, h.got.statuses})
		require.Len(t, h.tasks, 2)
		require.Len(t, h.table.endpoints, 3)
		l.observe(h)
	}
	failover(2, 10, 0) // 3 services with a task each, 2 networks and 2 nodes
	failover(0, 0, 0)

	l.SetReady("s/cache.1#1", false)
	require.NoError(t, l.Settle())
	failover(0, 4, 0) // the services of network y

	h.statuses["s/web.1#1"] = &api.TaskStatus{TaskId: "s/web.1#1", State: api.TaskState_TASK_STATE_FAILED}
	failover(1, 0, 1)

	// The stamps of a node that is up to date still hold after changes in its session.
	l.SetReady("s/cache.1#1", true)
	require.NoError(t, l.Settle())
	l.catchUp(h)
	failover(0, 0, 0)
}
