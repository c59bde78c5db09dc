package together

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/clusterapi"
	"orch/engine/control/console"
	"orch/engine/control/rotate"
	"orch/engine/control/scale"
	"orch/engine/image/keep"
	"orch/engine/membership/enroll"
	"orch/engine/monitor/event"
	"orch/engine/security/ca"
	"orch/engine/security/grants"
	"orch/engine/security/seal"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
	"orch/internal/wake"
)

// cluster is a simulated cluster behind the real API. Commands and handlers have their own goroutines; the test's
// goroutine only touches the world while all of those are blocked.
type cluster struct {
	*simulate.World
	key     seal.Key
	api     http.Handler
	clients map[string]clients.Cluster // by operator
	history *event.Ring
	checked uint64          // how many of its events checkEvents has read
	oracle  *simtest.Oracle // nil: no rules are checked
	// playbooks has the features with which each stack was deployed last.
	playbooks map[string][]string

	mu         sync.Mutex
	watchers   map[*watcher]bool
	caller     request         // whose command is being applied; zero: the leader's
	before     state.View      // of that command
	rows       rows            // all that the state holds
	previews   map[string]bool // whether a stack had a ttl when it last existed
	disposable map[string]bool // whether a volume was last created or used by a preview
	kept       map[string]bool // the stacks that have had no ttl, or whose data was brought back after their end
	rewinds    map[string]bool // the stacks whose data an operator has asked to roll back
	called     map[string]bool // the methods of the API
	story      []string
	fault      error // the first one

	proposals  atomic.Int64 // by handlers
	rejections atomic.Int64 // calls of the API that have returned an error

	keptKeys map[string]bool // the stacks whose own value of "key" no preview has had

	line    string // of the script; the newest
	replays replays

	isAtRest      bool                 // the leader and the agents have reacted to all entries
	areReportsDue bool                 // something has happened on a host, and its agent hasn't had a turn since
	movedAt       map[string]time.Time // by stack; see noteMovement
	lastHealthy   map[string]sighting  // by the id of a service or a stack

	checksViews    bool
	viewed         []*api.StackStatus // what the views had to show when they were last checked
	viewedConcerns map[string]concern // the same for doctor, by stack

	digests map[string]string // of the tags that a registry has; all other images are local
}

// The first host is the engine.
var hosts = []string{"n1", "n2", "n3"}

// crash is how tasks of an image with the tag "bad" end.
const crash = "it broke"

// newEmptyCluster returns a cluster that has no nodes yet, and checks no rules.
func newEmptyCluster() *cluster {
	time.Sleep(time.Until(simulate.Epoch))
	c := &cluster{
		World: simulate.New(), key: seal.Key{}, history: event.NewRing(), playbooks: map[string][]string{},
		watchers: map[*watcher]bool{}, rows: rows{}, previews: map[string]bool{}, rewinds: map[string]bool{},
		disposable: map[string]bool{}, keptKeys: map[string]bool{},
		movedAt: map[string]time.Time{}, lastHealthy: map[string]sighting{},
		clients: map[string]clients.Cluster{}, kept: map[string]bool{}, called: map[string]bool{},
	}
	c.replays = replays{
		tenures: map[string][]tenure{}, staleClients: map[string][]string{}, ofStacks: map[string]bool{},
		starts: map[string][]databaseStart{},
	}
	c.Strategy, c.Committed, c.JobsEnd, c.Expires, c.Quick = strategies, c.publish, true, true, true
	c.Loops = append(c.Loops, rotate.Planner{Key: c.key}.Next, grants.Upgrade{Key: c.key}.Next, keep.Next, console.Next)
	c.history.View = func() state.View { return c.State.View() }
	c.api = c.handler()
	return c
}

// newCluster returns a cluster with three nodes, a backup target, a secret and a limited operator.
func newCluster() *cluster {
	c := newEmptyCluster()
	c.oracle, c.before, c.Committed = simtest.NewOracle(c.World), c.State.View(), c.committed
	c.Break("app:bad", crash, -1, -1)
	c.Fate = func(t *api.Task) (f simulate.Fate) {
		switch c.State.View().Version(t.GetServiceId(), t.GetVersion()).GetTask().GetImage() {
		case "app:slow":
			f.Start = 45 * time.Second
		case "app:bad":
			f.Output = c.lastWords(t)
		}
		return f
	}
	c.check(c.addAuthority())
	for _, host := range hosts {
		c.check(c.join(host))
	}
	c.check(c.AddTarget("off", 0))
	c.advance(0)
	for _, line := range []string{"add-team", "orch secret create key -", "orch node label n2 disk=ssd"} {
		_, err := c.run(line)
		c.check(err)
	}
	return c
}

func (c *cluster) addAuthority() error {
	authority, err := ca.New()
	if err != nil {
		return err
	}
	key, err := authority.Key()
	if err != nil {
		return err
	}
	trust, err := enroll.NewTrust(authority.Certificate(), key, c.key)
	if err == nil {
		_, err = c.Propose(&api.Command{Kind: &api.Command_SetCluster{SetCluster: &api.SetCluster{Trust: trust}}})
	}
	return err
}

// join starts orch on a host, which has room for two large tasks.
func (c *cluster) join(host string) error {
	n := &api.Node{Id: host, Facts: &api.NodeFacts{CpusMilli: 4000, Memory: 5 << 30}}
	if host == hosts[0] {
		n.Role, n.EngineAddress = api.RoleEngine, host+":7946"
	}
	return c.NodeUp(n)
}

// check keeps the first error as the fault of the case.
func (c *cluster) check(err error) {
	if err != nil && c.fault == nil {
		c.fault = err
		c.tell("FAULT: %v", err)
	}
}

func (c *cluster) failf(format string, args ...any) { c.check(fmt.Errorf(format, args...)) }

func (c *cluster) tell(format string, args ...any) {
	text := strings.ReplaceAll(strings.TrimRight(fmt.Sprintf(format, args...), "\n"), "\n", "\n\t\t")
	c.story = append(c.story, c.Now.Format("Jan 2 15:04:05 ")+text)
}

// committed checks the rules that hold after each entry.
func (c *cluster) committed(v state.View, deltas []state.Delta) error {
	c.oracle.Committed(deltas, c.isAsked)
	for _, d := range deltas {
		if text := c.Describe(d); text != "" {
			c.tell("    %s", text)
		}
		if st, is := d.After.(*api.Stack); is && !st.Removed {
			if c.previews[st.Name] = st.ExpiresAt != nil; st.ExpiresAt == nil {
				c.kept[st.Name] = true
			}
		}
		if row, is := d.After.(*api.Volume); is && c.caller.method != "" && v.Stack(row.Stack()) == nil {
			c.kept[row.Stack()] = true
		}
		if t, is := d.After.(*api.Task); is && state.Wanted(t) && state.Ready(t) {
			stack := v.Service(t.ServiceId).Stack
			for _, data := range v.TaskData(t) {
				c.disposable[api.VolumeID(stack, data.Name)] = c.previews[stack]
			}
		}
		if row, is := d.After.(*api.Volume); is && d.Before == nil && c.previews[row.Stack()] {
			c.disposable[row.Id] = true // its tasks may never become ready
		}
		if _, is := d.Before.(*api.Node); is && d.After == nil {
			c.areReportsDue = true // a simulated agent vanishes with its node, and the next pass gives up its tasks
		}
		c.noteOwnKey(v, d)
		c.noteMovement(d)
		c.noteDatabaseStart(d)
		c.checkSwitch(v, d)
		c.checkClientsHaveStopped(v, d)
		c.check(c.rows.apply(d))
	}
	c.check(c.oracle.Mistake)
	c.check(checkClaims(v))
	c.check(checkOwnKeys(c.before, v, c.caller.method, deltas))
	if c.caller.operator == team {
		c.check(checkGrants(c.before, v, c.caller.method, deltas))
	}
	c.before = v
	c.isAtRest = false
	defer c.checkEvents()
	return c.publish(v, deltas)
}

// publish passes an entry on to the history of events, and to the watchers.
func (c *cluster) publish(v state.View, deltas []state.Delta) error {
	change := state.Change{Index: v.Index(), Time: c.Now, Deltas: deltas}
	c.history.Add([]state.Change{change})
	for w := range c.watchers {
		w.changes = append(w.changes, change)
	}
	return nil
}

// advance lets the cluster work for a time, and then the commands that wait for it.
func (c *cluster) advance(d time.Duration) {
	synctest.Wait()
	c.check(c.Advance(d))
	c.isAtRest = true
	c.areReportsDue = false
	if c.oracle != nil {
		c.oracle.CheckAtRest()
		c.check(c.oracle.Mistake)
	}
	time.Sleep(time.Until(c.Now)) // on the simulated clock
	c.mu.Lock()
	c.notify()
	c.mu.Unlock()
	synctest.Wait()
}

// wait lets a time pass without requests. It skips most of a long one, in which failing tasks would restart all along.
func (c *cluster) wait(d time.Duration) {
	const hops, busy = 4, 2 * time.Minute
	if d <= hops*busy {
		c.advance(d)
		return
	}
	c.advance(busy)
	for range hops {
		c.Now = c.Now.Add(d/hops - busy)
		c.advance(busy)
	}
	c.autoscale(d, scale.Reading{}, 0)
}

// autoscale commits what the leader decides if each service has had a load and a wish for a time.
func (c *cluster) autoscale(d time.Duration, load scale.Reading, wish int32) {
	for range 2 { // a database sleeps after those who need it
		v := c.State.View()
		for _, svc := range v.AutoscaledServices() {
			if v.Idle(svc) {
				continue
			}
			var s scale.Scaler
			at := scale.SituationOf(v, svc, c.Now)
			s.Observe(at, load, c.Now.Add(-min(d, 20*time.Minute)))
			s.Observe(at, load, c.Now)
			if change := s.Decide(at, scale.Wish{Count: wish}, c.Now).Scale; change != nil {
				_, _ = c.Propose(&api.Command{Kind: &api.Command_SetScale{SetScale: change}}) // it may be outdated
			}
		}
		c.advance(time.Second)
	}
}

// store is the cluster's state as the API uses it.
type store struct{ c *cluster }

func (s store) View() state.View             { return s.c.State.View() }
func (s store) Leader() (id, address string) { return hosts[0], "" }

func (s store) Propose(ctx context.Context, command *api.Command) (state.Result, error) {
	c := s.c
	c.mu.Lock()
	defer c.mu.Unlock()
	c.caller, command.Time = requestOf(ctx), nil
	c.proposals.Add(1)
	r, err := c.Propose(command)
	c.caller = request{}
	c.notify()
	return r, err
}

// watcher implements clusterapi.Watcher.
type watcher struct {
	c       *cluster
	news    wake.Signal
	changes []state.Change
}

func (c *cluster) watch() clusterapi.Watcher {
	c.mu.Lock()
	defer c.mu.Unlock()
	w := &watcher{c: c}
	c.watchers[w] = true
	return w
}

func (c *cluster) notify() {
	for w := range c.watchers {
		if len(w.changes) > 0 {
			w.news.Set()
		}
	}
}

func (w *watcher) Wake() <-chan struct{} { return w.news.C() }

func (w *watcher) Take() (changes []state.Change, all bool) {
	w.c.mu.Lock()
	defer w.c.mu.Unlock()
	changes, w.changes = w.changes, nil
	return changes, false
}

func (w *watcher) Stop() {
	w.c.mu.Lock()
	defer w.c.mu.Unlock()
	delete(w.c.watchers, w)
}
