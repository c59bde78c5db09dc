package verdict_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/verdict"
)

// site is a simulated stack in which web, on node a, depends on db, on node b.
type site struct {
	*simulate.World
	t       *testing.T
	web, db *api.ServiceSpec
}

func newSite(t *testing.T) *site {
	service := func(name string, replicas int32, node string) *api.ServiceSpec {
		return &api.ServiceSpec{
			Name: name, Mode: api.ModeReplicated, Replicas: replicas,
			Task:      &api.TaskSpec{Runtime: api.RuntimeDocker, Image: name + ":1"},
			Placement: &api.Placement{Constraints: []string{"node.hostname == " + node}},
		}
	}
	s := &site{World: simtest.New(), t: t, web: service("web", 2, "a"), db: service("db", 1, "b")}
	s.web.DependsOn = []*api.Dependency{{Service: "db", Condition: api.ConditionReady}}
	require.NoError(t, s.NodeUp(&api.Node{Id: "a"}))
	require.NoError(t, s.NodeUp(&api.Node{Id: "b"}))
	return s
}

func (s *site) deploy() {
	services := []*api.ServiceSpec{proto.CloneOf(s.db), proto.CloneOf(s.web)}
	_, err := s.Apply(&api.StackSpec{Name: "shop", Services: services}, "run")
	s.then(err)
}

// then lets a minute pass after a command.
func (s *site) then(err error) {
	require.NoError(s.t, err)
	require.NoError(s.t, s.Advance(time.Minute))
}

func (s *site) update() {
	s.web.Task.Image += "1"
	s.deploy()
}

func (s *site) crashWeb() {
	s.Break("web:1", "connection refused", -1, -1)
	s.EndTask("shop/web.1#1", "connection refused")
	s.EndTask("shop/web.2#1", "connection refused")
	s.then(nil)
}

func (s *site) status() *api.StackStatus {
	return verdict.NewJudge(s.State.View(), s.Now).Stack("shop")
}

// inBrief returns a verdict without its texts and times, as "BADGE: HEALTH CAUSE, CHANGE CAUSE".
func inBrief(v verdict.Verdict) string {
	words := func(state string, c *api.VerdictCause) string {
		return strings.Join(strings.Fields(fmt.Sprintln(state, c.GetCode(), c.GetDependency(), c.GetNode())), " ")
	}
	return v.Entry().Badge + ": " + words(v.Health.State, v.Health.Cause) + ", " + words(v.Change.State, v.Change.Cause)
}

func TestSituationsOfARunningSite(t *testing.T) {
	for name, c := range map[string]struct {
		happens func(*site)
		web     string
		stack   string // empty: the same
	}{
		"nothing": {happens: func(*site) {}, web: "running: ok, none"},
		"a check fails": {
			happens: func(s *site) {
				s.Hold("shop/web", api.TaskState_TASK_STATE_RUNNING) // a successor doesn't become ready either
				s.SetReady("shop/web.1#1", false)
				s.then(nil)
			},
			web: "degraded: degraded task_unready, none",
		},
		"all tasks crash": {happens: (*site).crashWeb, web: "down: down task_failing, none"},
		"a release is rolled back": {
			happens: func(s *site) {
				s.Break("web:11", "it broke", -1, -1)
				s.update()
			},
			web: "rolled back: ok, failed_restored release",
		},
		"all tasks crash after a rollback": {
			happens: func(s *site) {
				s.web.Update = &api.RolloutPolicy{Order: api.OrderStartFirst}
				s.Break("web:11", "it broke", -1, -1)
				s.update()
				s.crashWeb()
			},
			web: "down: down task_failing, failed_restored release",
		},
		"a release pauses": {
			happens: func(s *site) {
				s.web.Update = &api.RolloutPolicy{Order: api.OrderStartFirst, OnFailure: api.OnFailurePause}
				s.Break("web:11", "it broke", -1, -1)
				s.update()
			},
			web: "paused: ok, awaiting_operator paused",
		},
		"a paused release is aborted": {
			happens: func(s *site) {
				s.web.Update = &api.RolloutPolicy{Order: api.OrderStartFirst, OnFailure: api.OnFailurePause}
				s.Break("web:11", "it broke", -1, -1)
				s.update()
				s.then(s.Signal("shop/web", api.SignalAbort))
			},
			web: "rolled back: ok, failed_restored release",
		},
		"a rollout finds no node": {
			happens: func(s *site) {
				s.web.Update = &api.RolloutPolicy{Order: api.OrderStartFirst}
				s.then(s.NodeSet("a", &api.SetNode{Availability: api.NodePause}))
				s.update()
			},
			web: "blocked: ok, blocked no_node",
		},
		"a node dies during a rollout": {
			happens: func(s *site) {
				s.web.Update = &api.RolloutPolicy{Delay: simulate.Duration(time.Hour)}
				s.update()
				s.then(s.NodeDown("a"))
			},
			web: "down: down node_down a, progressing release",
		},
		"a release is queued": {
			happens: func(s *site) {
				s.web.Update = &api.RolloutPolicy{Delay: simulate.Duration(time.Hour), Supersede: api.SupersedeQueue}
				s.update()
				s.update()
			},
			web: "converging: ok, progressing release", stack: "queued: ok, queued release",
		},
		"the node of the database dies": {
			happens: func(s *site) {
				s.then(s.NodeDown("b"))
				s.crashWeb()
			},
			web: "down: down dependency shop/db b, none", stack: "down: down node_down b, none",
		},
		"the database is drained with --stop": {
			happens: func(s *site) {
				s.then(s.NodeSet("b", &api.SetNode{Availability: api.NodeDrain, DrainStops: true}))
				s.crashWeb()
			},
			web: "down: down dependency shop/db b, none", stack: "down: down node_stopped b, none",
		},
		"the stack is stopped": {
			happens: func(s *site) { s.then(s.SetStack("shop", api.StackStop)) },
			web:     "stopped: stopped stopped, none",
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.deploy()
			c.happens(s)
			stack := s.status()
			require.Equal(t, c.web, inBrief(verdict.OfService(stack, stack.Services[1])))
			require.Equal(t, cmp.Or(c.stack, c.web), inBrief(verdict.OfStack(stack)))

			// A client of 0.2.0's engine gets no verdict, and has to arrive at the same health.
			health := stack.Health.State
			stack.Health, stack.Change = nil, nil
			for _, svc := range stack.Services {
				svc.Health, svc.Change = nil, nil
			}
			require.Equal(t, health, verdict.OfStack(stack).Health.State)
		})
	}
}

func TestASlowFirstDeploymentIsNoFault(t *testing.T) {
	s := newSite(t)
	s.Hold("shop/db", api.TaskState_TASK_STATE_RUNNING)
	s.deploy()
	require.Equal(t, "starting: down first_start, progressing release", inBrief(verdict.OfStack(s.status())))
}

func TestASiteIsNotDownWhileAServiceIsAdded(t *testing.T) {
	s := newSite(t)
	s.deploy()
	worker := proto.CloneOf(s.web)
	worker.Name = "worker"
	s.Hold("shop/worker", api.TaskState_TASK_STATE_RUNNING)
	_, err := s.Apply(&api.StackSpec{Name: "shop", Services: []*api.ServiceSpec{s.db, s.web, worker}}, "run")
	s.then(err)
	require.Equal(t, "converging: degraded first_start, progressing release", inBrief(verdict.OfStack(s.status())))
}

func TestAnOutageKeepsItsStartAcrossRestarts(t *testing.T) {
	s := newSite(t)
	s.deploy()
	start := s.Now
	s.crashWeb()
	require.NoError(t, s.Advance(time.Hour))
	require.Equal(t, start, s.status().Health.Since.AsTime())
}

func TestAnOlderFaultIsNotBlamedOnADependency(t *testing.T) {
	s := newSite(t)
	s.deploy()
	s.crashWeb()
	require.NoError(t, s.Advance(time.Hour))
	s.then(s.NodeDown("b"))
	require.Equal(t, api.CauseTaskFailing, s.status().Services[1].Health.Cause.Code)
}

func TestAServiceThatHasServedIsNotStartingForTheFirstTime(t *testing.T) {
	s := newSite(t)
	// Its first release is still monitoring it when the second one takes it down.
	s.db.Update = &api.RolloutPolicy{Order: api.OrderStopFirst, Monitor: simulate.Duration(time.Hour)}
	s.deploy()
	s.Hold("shop/db.1#2", api.TaskState_TASK_STATE_RUNNING)
	s.db.Task.Image = "db:2"
	s.deploy()
	s.then(nil)
	require.Equal(t, "down: down task_unready, blocked task_unready", inBrief(verdict.OfStack(s.status())))
}

// Without autoscale, no node holds a service's requests, however recently it has woken.
func TestAServiceWithoutAutoscaleIsNotCalledAsleep(t *testing.T) {
	for name, change := range map[string]func(*api.ServiceSpec){
		"a fixed count": func(*api.ServiceSpec) {},
		"global":        func(web *api.ServiceSpec) { web.Mode, web.Replicas = api.ModeGlobal, 0 },
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.web.Replicas = 1
			s.web.Autoscale = simtest.Autoscale(0, 1)
			s.deploy()
			s.then(simtest.SetScale(s.World, "shop/web", api.ScaleSleep, 0))
			s.then(simtest.SetScale(s.World, "shop/web", api.ScaleWake, 0))

			s.web.Autoscale = nil
			s.web.Update = &api.RolloutPolicy{Order: api.OrderStopFirst}
			s.web.Task.Image = "web:2"
			s.web.Task.Resources = &api.Resources{Memory: 1 << 50}
			change(s.web)
			_, err := s.Apply(&api.StackSpec{Name: "shop", Services: []*api.ServiceSpec{s.db, s.web}}, "run")
			require.NoError(t, err)
			require.NoError(t, s.Advance(10*time.Second))
			web := s.status().Services[1]
			require.Equal(t, api.HealthDown, web.Health.State, s.Show())
		})
	}
}
