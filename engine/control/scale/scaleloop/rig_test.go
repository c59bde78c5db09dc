package scaleloop_test

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/control/loop/looptest"
	"orch/engine/control/rollout"
	"orch/engine/control/scale/scaleloop"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
)

// rig runs the loop on a simulated cluster with the nodes a and b. All requests arrive at b.
type rig struct {
	*testing.T
	loop    *scaleloop.Loop
	watches *looptest.Store // only tells the loop that the state has changed
	stop    func()

	mu       sync.Mutex
	world    *simulate.World
	rates    map[string]float64 // arrivals per second, by service
	arrivals map[string]float64
	hangs    string   // id of a node
	entered  []string // as the nodes report it
	counts   counts
	// policy and probe are called without the mutex.
	policy func(rollout.Question) (*api.Op, error)
	probe  func(context.Context, *api.Probe) *api.Sample
}

// counts is what the loop has done.
type counts struct{ views, queries, entries, calls int }

// withRig runs a test in a bubble. The default policy wishes for a task for every 10 requests per second.
func withRig(t *testing.T, test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{
			T: t, world: simtest.New(), watches: looptest.New(state.New()), policy: byRequests,
			rates: map[string]float64{}, arrivals: map[string]float64{},
		}
		r.world.Now = time.Now()
		require.NoError(t, errors.Join(r.world.NodeUp(&api.Node{Id: "a"}), r.world.NodeUp(&api.Node{Id: "b"})))
		r.loop = &scaleloop.Loop{
			Store: r, Ask: r.ask, Policies: r, SuspectPolicies: r, Logger: slog.New(slog.DiscardHandler),
			Probe: func(ctx context.Context, p rollout.ProbeOf) *api.Sample { return r.probe(ctx, p.Probe) },
		}
		r.lead()
		defer func() { r.stop() }()
		test(r)
	})
}

func byRequests(q rollout.Question) (*api.Op, error) {
	rate := api.MeanLoad(q.Scale.Load.Requests, api.LoadInterval)
	return &api.Op{Kind: api.OpSucceed, Count: int32(rate / 10), Reason: "by requests"}, nil
}

// hang is a policy that its worker has to kill.
func hang() (*api.Op, error) {
	time.Sleep(3 * time.Second)
	return nil, errors.New("it takes too long")
}

func (r *rig) lead() {
	ctx, cancel := context.WithCancel(r.Context())
	var running sync.WaitGroup
	running.Go(func() { r.watches.Lead(ctx, r.loop.Run) })
	r.stop = func() { cancel(); running.Wait() }
	synctest.Wait()
}

// with calls do with the mutex held, once the world and the counters have caught up with the clock.
func (r *rig) with(do func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	passed := time.Since(r.world.Now)
	for service, rate := range r.rates {
		r.arrivals[service] += rate * passed.Seconds()
	}
	if err := r.world.Advance(passed); err != nil {
		r.Error(err)
	}
	do()
}

// change changes the cluster, as somebody else than the loop.
func (r *rig) change(do func(*simulate.World) error) {
	r.with(func() { require.NoError(r, errors.Join(do(r.world), r.world.Settle())) })
	r.watches.Overflow()
	synctest.Wait()
}

func (r *rig) View() (v state.View) {
	r.with(func() { r.counts.views++; v = r.world.State.View() })
	return v
}

func (r *rig) Propose(_ context.Context, c *api.Command) (result state.Result, err error) {
	r.with(func() { r.counts.entries++; result, err = r.world.Propose(c) })
	return result, err
}

func (r *rig) Next(q rollout.Question) (*api.Op, error) {
	r.with(func() { r.counts.calls++ })
	return r.policy(q)
}

func (r *rig) ask(ctx context.Context, node string, q *api.Ask) (*api.Answer, error) {
	report, hangs := &api.LoadReport{}, false
	r.with(func() {
		r.counts.queries++
		hangs, report.Entered = r.hangs == node, r.entered
		for _, id := range q.GetLoad().Services {
			if n := uint64(r.arrivals[id]); node == "b" && n > 0 {
				report.Services = append(report.Services, &api.ServiceLoad{Service: id, Arrivals: n})
			}
		}
	})
	if hangs {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return &api.Answer{Load: report}, nil
}

// deploy runs a stack whose service web has 0 to 20 tasks, falls after 30 s and sleeps after 5 minutes.
func (r *rig) deploy(stack string) {
	r.change(func(w *simulate.World) error {
		_, err := w.Apply(&api.StackSpec{Name: stack, Services: []*api.ServiceSpec{{
			Name: "web", Mode: api.ModeReplicated, Replicas: 1,
			Task:   &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "web"},
			Ports:  []*api.PortSpec{{Target: 80, Protocol: api.ProtocolTCP, Mode: api.PortIngress}},
			Routes: []*api.RouteSpec{{Host: stack + ".test", Port: 80, Tls: "off"}},
			Autoscale: &api.AutoscaleSpec{
				Max: 20, Policy: "p.star:p", DownAfter: durationpb.New(30 * time.Second),
				SleepAfter: durationpb.New(5 * time.Minute),
			},
		}}}, "run")
		return err
	})
}

// pass lets time pass, and returns what the loop has done in it.
func (r *rig) pass(d time.Duration) (done counts) {
	r.with(func() { r.counts = counts{} })
	time.Sleep(d)
	synctest.Wait()
	r.with(func() { done = r.counts })
	return done
}

func (r *rig) send(service string, rate float64) { r.with(func() { r.rates[service] = rate }) }

func (r *rig) count(service string) int { return int(state.Replicas(r.View().Service(service))) }

func (r *rig) describe(service string) *api.GetScalingResponse {
	return r.loop.Describe(r.View().Service(service), true)
}

// changes returns the counts that a service has had.
func (r *rig) changes(service string) (all []int32) {
	for _, c := range r.describe(service).Scale.Changes {
		all = append(all, c.To)
	}
	return all
}
