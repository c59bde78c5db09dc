package guarded

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/agent/dataplane/ledger"
	"orch/agent/dataplane/split"
	"orch/agent/symptom"
	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/monitor/review"
	"orch/engine/simulate"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/playbooks/eval"
)

const web = "app/web"

// site is three nodes with three replicas of a web server, its database and its clients.
type site struct {
	t         *testing.T
	world     *simulate.World
	random    *rand.Rand
	nodes     []*node
	entrances []*node // the nodes that clients connect to
	policy    *api.RolloutPolicy
	replicas  int32
	room      uint64 // how many more tasks each node has memory for

	rate    float64                // requests per second, at random times
	respond func(request) response // nil: all are served at once
	next    time.Time              // of the next request
	sent    int
	events  []event // in the order of their times

	oldVersion string
	routing    routing
	onDeploy   func() // is called when the release begins
	onSwitch   func() // is called once, when the standby or a trial begins
	failed     int    // requests that the new version has failed

	tick        time.Duration // the step in which time passes
	reviewer    review.Reviewer
	monitoredAt time.Time
	hasAlarmed  bool // doctor has reported failing requests
}

// node is the proxy of a node.
type node struct {
	id       string
	ledger   ledger.Ledger
	split    split.Split
	symptoms symptom.Watch
	isSilent bool // it doesn't answer the leader, and other nodes can't reach its tasks
}

type request struct {
	number int
	at     time.Time
	task   *api.Task
	isNew  bool
	// isVisit is set for orch's own request, which asks for the first page.
	isVisit bool
}

type response struct {
	outcome ledger.Outcome
	after   time.Duration
}

var (
	served = response{outcome: ledger.Served}
	failed = response{outcome: ledger.Failed}
)

type event struct {
	at time.Time
	do func(now time.Time)
}

// routing is what the proxies know of the service.
type routing struct {
	state.Traffic
	oldTasks, newTasks []*api.Task
}

var strategies = &eval.Strategies{}

// newSite returns a site whose first version runs, with the strategy guarded.
func newSite(t *testing.T, random *rand.Rand, rate float64) *site {
	s := &site{t: t, world: simulate.New(), random: random, rate: rate, tick: time.Second, replicas: 3, room: 100}
	s.policy = &api.RolloutPolicy{Strategy: guarded, ParamsJson: "{}"}
	s.world.Strategy, s.world.Prober, s.world.Quick = strategies, s, true
	s.world.IsObserved = func(string) bool { return true }
	s.world.Fate = func(*api.Task) simulate.Fate { return simulate.Fate{Start: 5 * time.Second} }
	for _, id := range []string{"n1", "n2", "n3"} {
		require.NoError(t, s.world.NodeUp(&api.Node{Id: id}))
		s.nodes = append(s.nodes, &node{id: id})
	}
	s.entrances = s.nodes
	s.deploy("v1")
	require.NoError(t, s.world.Advance(time.Minute))
	s.oldVersion = s.world.State.View().Service(web).Version
	s.next = s.world.Now
	s.route()
	return s
}

func (s *site) deploy(image string) {
	_, err := s.world.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{{
		Name: "db", Mode: api.ModeReplicated, Replicas: 1, Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "db"},
	}, {
		Name: "web", Mode: api.ModeReplicated, Replicas: s.replicas, Update: s.policy,
		Task:      &api.TaskSpec{Runtime: api.RuntimeDocker, Image: image, Drain: durationpb.New(spec.DefaultDrain)},
		Ports:     []*api.PortSpec{{Target: 80, Publish: 80, Protocol: api.ProtocolHTTP}},
		DependsOn: []*api.Dependency{{Service: "db", Condition: "ready"}},
	}}}, "run")
	require.NoError(s.t, err)
}

func (s *site) rollout() *api.Rollout {
	v := s.world.State.View()
	return v.Rollout(v.Service(web).RolloutId)
}

// warmUp lets the old version serve about 300 requests, or for half a minute if that takes less.
func (s *site) warmUp() {
	d := max(time.Duration(300/s.rate)*time.Second, 30*time.Second)
	s.serveUntil(s.world.Now.Add(d))
	require.NoError(s.t, s.world.Advance(d))
}

// release deploys a new version, and returns its rollout once that has ended.
func (s *site) release() *api.Rollout {
	s.deploy("v2")
	if s.onDeploy != nil {
		s.onDeploy()
	}
	return s.finish()
}

func (s *site) finish() *api.Rollout {
	s.runUntil(func() bool { return s.rollout().Outcome != "" })
	return s.rollout()
}

// propagation is how long proxies take to learn of a change.
const propagation = 100 * time.Millisecond

// runUntil lets time pass until a condition holds.
func (s *site) runUntil(isDone func() bool) {
	for limit := s.world.Now.Add(3 * time.Hour); !isDone(); {
		require.True(s.t, s.world.Now.Before(limit), "it takes too long")
		s.serveUntil(s.world.Now.Add(propagation))
		s.route()
		s.serveUntil(s.world.Now.Add(s.tick))
		require.NoError(s.t, s.world.Advance(s.tick))
		s.monitor()
		if s.onSwitch != nil && (state.IsStandingBy(s.rollout()) || state.IsOnTrial(s.rollout())) {
			s.onSwitch()
			s.onSwitch = nil
		}
	}
}

func (s *site) run(d time.Duration) {
	end := s.world.Now.Add(d)
	s.runUntil(func() bool { return !s.world.Now.Before(end) })
}

func (s *site) route() {
	s.routing = routing{Traffic: state.TrafficOf(s.rollout())}
	for _, t := range s.world.State.View().TasksOf(web) {
		if !state.Serving(t) || s.world.State.View().IsWithheld(t) {
			continue
		}
		if t.Version == s.oldVersion {
			s.routing.oldTasks = append(s.routing.oldTasks, t)
		} else {
			s.routing.newTasks = append(s.routing.newTasks, t)
		}
	}
}

// at schedules an event.
func (s *site) at(at time.Time, do func(now time.Time)) {
	i, _ := slices.BinarySearchFunc(s.events, at, func(e event, at time.Time) int { return e.at.Compare(at) })
	s.events = slices.Insert(s.events, i, event{at, do})
}

// gap returns a random time until the next of some independent events, which have a rate per second.
func (s *site) gap(rate float64) time.Duration {
	return time.Duration(s.random.ExpFloat64() / rate * float64(time.Second))
}

// within returns a random time from now until a limit.
func (s *site) within(limit time.Duration) time.Time {
	return s.world.Now.Add(time.Duration(s.random.Int64N(int64(limit))))
}

func (s *site) serveUntil(end time.Time) {
	for {
		switch {
		case len(s.events) > 0 && s.events[0].at.Before(s.next) && s.events[0].at.Before(end):
			e := s.events[0]
			s.events = s.events[1:]
			e.do(e.at)
		case s.next.Before(end):
			s.send(s.next, s.respond)
			s.next = s.next.Add(s.gap(s.rate))
		default:
			return
		}
	}
}

// send sends a request through any node, as agent/dataplane/ingress does.
func (s *site) send(now time.Time, respond func(request) response) {
	if len(s.routing.oldTasks)+len(s.routing.newTasks) == 0 {
		return // it is held until a task serves
	}
	n := s.entrances[s.random.IntN(len(s.entrances))]
	t := s.pick(n)
	entry := n.ledger.Begin(ledger.Task{Service: web, Version: t.Version, ID: t.Id}, now)
	s.sent++
	r := served
	if s.node(t.NodeId).isSilent && t.NodeId != n.id {
		r = response{ledger.Refused, time.Second} // the retry on another task is left out
	} else if respond != nil {
		r = respond(request{number: s.sent, at: now, task: t, isNew: t.Version != s.oldVersion})
	}
	if r.outcome != ledger.Served && t.Version != s.oldVersion {
		s.failed++
	}
	if r.after == 0 {
		entry.Set(r.outcome, "", now)
		return
	}
	s.at(now.Add(r.after), func(now time.Time) { entry.Set(r.outcome, "", now) })
}

func (s *site) pick(n *node) *api.Task {
	tasks := s.routing.oldTasks
	n.split.Set(int(s.routing.New))
	if !s.routing.Steered || len(tasks) == 0 || len(s.routing.newTasks) == 0 {
		tasks = slices.Concat(tasks, s.routing.newTasks)
	} else if n.split.Draw(s.random.IntN) {
		tasks = s.routing.newTasks
	}
	return tasks[s.random.IntN(len(tasks))]
}

func (s *site) node(id string) *node {
	return s.nodes[slices.IndexFunc(s.nodes, func(n *node) bool { return n.id == id })]
}

// counts returns what the nodes report for a version, and which ones are silent.
func (s *site) counts(version string, window time.Duration) (all []*api.TrafficCount, silent []string) {
	for _, n := range s.nodes {
		if n.isSilent {
			silent = append(silent, n.id)
		} else {
			all = append(all, &api.TrafficCount{Tasks: n.ledger.Report(web, version, window, s.world.Now)})
		}
	}
	return all, silent
}

// Probe implements rollout.Prober.
func (s *site) Probe(_ string, request rollout.ProbeOf) *api.Sample {
	switch request.Probe.Type {
	case api.ProbeVisit:
		return s.visit(request.Visit)
	case api.ProbeRoom:
		return s.measureRoom(request.Memory)
	}
	window, oldWindow := request.Count.Windows()
	toNew, silent := s.counts(request.Count.NewVersion, window)
	toOld, _ := s.counts(request.Count.OldVersion, oldWindow)
	return request.Count.Judge(toNew, toOld, silent)
}

// visit is like the probe of that type, except that a request which hangs takes no time.
func (s *site) visit(visit *rollout.Visit) *api.Sample {
	if s.node(visit.Node).isSilent {
		return &api.Sample{Ok: true}
	}
	t := s.world.State.View().Task(visit.Requests[0].Task)
	s.sent++
	r := served
	if s.respond != nil {
		isNew := t.Version != s.oldVersion
		r = s.respond(request{number: s.sent, at: s.world.Now, task: t, isNew: isNew, isVisit: true})
	}
	results := map[ledger.Outcome]*api.VisitResult{
		ledger.Served: {Status: 200}, ledger.Failed: {Status: 500}, ledger.Refused: {Status: 503},
		ledger.Abandoned: {Hangs: true},
	}
	return rollout.JudgeVisit(visit.Requests, []*api.VisitResult{results[r.outcome]})
}

func (s *site) measureRoom(memory *rollout.Memory) *api.Sample {
	const perTask = 1 << 30
	usage := map[string]*api.NodeUsage{}
	for node := range memory.Tasks {
		usage[node] = &api.NodeUsage{MemoryTotal: s.room * perTask, Tasks: []*api.TaskUsage{{Memory: perTask}}}
	}
	return memory.Judge(usage)
}
