package scaleloop_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/control/scale"
	"orch/engine/simulate"
)

const web = "s/web"

func TestTheCountFollowsTheLoad(t *testing.T) {
	withRig(t, func(r *rig) {
		r.deploy("s")
		r.send(web, 10)
		r.pass(time.Minute)
		r.send(web, 100)
		r.pass(api.LoadInterval)
		require.Equal(r, 10, r.count(web))

		done := r.pass(time.Minute)
		require.Equal(r, counts{views: done.views, queries: 60, calls: 30}, done)
		r.send(web, 30)
		r.pass(10 * time.Second)
		d := r.describe(web)
		require.Equal(r, []any{int32(3), "by requests", 30.0}, []any{d.GetWish(), d.Reason, d.Now.Requests})
		require.Contains(r, d.Held, "highest wish")
		r.pass(time.Minute)
		require.Equal(r, []int32{10, 3}, r.changes(web))
	})
}

func TestAnIdleClusterCostsNothing(t *testing.T) {
	withRig(t, func(r *rig) {
		require.Zero(r, r.pass(time.Hour), "without autoscale")

		r.deploy("s")
		r.deploy("t")
		done := r.pass(time.Minute)
		require.Equal(r, 60, done.queries, "one for each node and round")
		require.NotNil(r, r.describe(web).SleepsAt)
		require.Equal(r, 2, r.pass(10*time.Minute).entries)
		require.Equal(r, []int32{0}, r.changes(web))

		done = r.pass(time.Hour)
		require.Equal(r, counts{views: done.views}, done, "while everything sleeps")
		r.stop()
		r.lead()
		done = r.pass(time.Minute)
		require.Equal(r, counts{views: done.views, calls: done.calls}, done, "under a new leader")
		require.Zero(r, r.pass(time.Hour).calls, "once it knows that the policies only follow the load")

		r.change(func(w *simulate.World) error {
			return errors.Join(w.SetStack("s", api.StackStop), w.SetStack("t", api.StackRemove))
		})
		r.pass(api.LoadInterval)
		require.Zero(r, r.pass(time.Hour), "without a started stack")
	})
}

func TestTheFirstReadingAfterAWakeCounts(t *testing.T) {
	withRig(t, func(r *rig) {
		r.deploy("s")
		r.send(web, 10)
		r.pass(time.Minute)
		r.send(web, 0)
		r.pass(30 * time.Minute)
		r.send(web, 50)
		r.change(func(w *simulate.World) error { _, err := w.Propose(scale.Wake(web, nil)); return err })
		r.pass(api.LoadInterval)
		require.Equal(r, []int32{0, 1, 5}, r.changes(web))
		requests := r.describe(web).Load.Requests
		require.Equal(r, []float32{0, 0, 50}, requests[len(requests)-3:])
	})
}

func TestNeitherAnElectionNorASilentNodeChangesTheCount(t *testing.T) {
	withRig(t, func(r *rig) {
		r.deploy("s")
		r.send(web, 50)
		r.pass(10 * time.Minute)
		r.stop()
		require.Nil(r, r.describe(web).Now)
		r.lead()
		r.pass(time.Minute)
		require.Len(r, r.describe(web).Load.Requests, 30)

		r.with(func() { r.hangs = "b" })
		r.pass(8 * time.Minute)
		require.Equal(r, "node b doesn't report its load", r.describe(web).Held)
		r.with(func() { r.hangs = "" })
		r.pass(time.Minute)
		require.Equal(r, []int32{5}, r.changes(web))

		r.with(func() { r.hangs = "a" })
		r.send(web, 80)
		r.pass(2 * api.LoadInterval)
		require.Equal(r, 8, r.count(web), "the other nodes still count")
	})
}

func TestAPolicyThatHangsDelaysNoOther(t *testing.T) {
	withRig(t, func(r *rig) {
		var hangs atomic.Bool
		var hung atomic.Int32
		hangs.Store(true)
		r.policy = func(q rollout.Question) (*api.Op, error) {
			if q.Rollout.ServiceId == web || !hangs.Load() {
				return byRequests(q)
			}
			hung.Add(1)
			return hang()
		}
		for _, stack := range []string{"s", "bad1", "bad2"} {
			r.deploy(stack)
		}
		r.pass(time.Minute)
		require.LessOrEqual(r, hung.Load(), int32(10), "it is paused after each failure")
		for count := 2; count <= 20; count++ {
			r.send(web, float64(10*count))
			r.pass(api.LoadInterval)
			require.Equal(r, count, r.count(web))
		}
		d, alerts := r.describe("bad1/web"), r.View().Service("bad1/web").Alerts
		require.Nil(r, d.Wish)
		require.Equal(r, "it takes too long", d.Reason)
		require.Equal(r, []string{api.PolicyAlert, d.Reason}, []string{alerts[0].Name, alerts[0].Reason})

		hangs.Store(false)
		r.pass(20 * time.Second)
		require.Empty(r, r.View().Service("bad1/web").Alerts)
	})
}

// sumOf returns a policy that adds up the values of a probe in some databases.
func sumOf(databases ...string) func(rollout.Question) (*api.Op, error) {
	return func(q rollout.Question) (*api.Op, error) {
		if done := len(q.Journal) - 1; done < len(databases) {
			probe := &api.Probe{Type: api.ProbeInflux, Query: "jobs", Db: databases[done], Origin: fmt.Sprint(done)}
			return &api.Op{Kind: api.OpCheck, Probe: probe}, nil
		}
		op := &api.Op{Kind: api.OpSucceed}
		for _, check := range q.Journal[1:] {
			op.Count += int32(check.Samples[0].GetValue())
		}
		return op, nil
	}
}

func lengthOf(p *api.Probe) *api.Sample { return &api.Sample{Value: proto.Float64(float64(len(p.Db)))} }

func TestValuesOfProbesAreReusedAndKept(t *testing.T) {
	withRig(t, func(r *rig) {
		var runs atomic.Int32
		r.policy = sumOf("a", "abc", "a")
		r.probe = func(_ context.Context, p *api.Probe) *api.Sample { runs.Add(1); return lengthOf(p) }
		r.deploy("s")
		r.send(web, 1)
		r.pass(time.Minute)
		require.Equal(r, []int32{5}, r.changes(web))
		require.EqualValues(r, 2*6, runs.Load())

		r.pass(70 * time.Minute)
		values := r.describe(web).Values
		require.Len(r, values, 2)
		for i, want := range []float64{1, 3} {
			require.Equal(r, fmt.Sprintf(`probe.influx("jobs") #%d`, i+1), values[i].Key)
			require.Len(r, values[i].Times, 361)
			require.Equal(r, want, values[i].Values[360])
		}
	})
}

func TestFewProbesHaveAHistory(t *testing.T) {
	withRig(t, func(r *rig) {
		r.policy = func(q rollout.Question) (*api.Op, error) { return sumOf(q.Scale.Load.Until.String())(q) }
		r.probe = func(_ context.Context, p *api.Probe) *api.Sample { return lengthOf(p) }
		r.deploy("s")
		r.pass(2 * time.Minute)
		require.Len(r, r.describe(web).Values, 32)
	})
}

func TestASlowProbeDelaysOnlyItsServiceAndDecidesNothingOutdated(t *testing.T) {
	withRig(t, func(r *rig) {
		answers := make(chan struct{})
		r.policy = func(q rollout.Question) (*api.Op, error) {
			if q.Rollout.ServiceId == web {
				return byRequests(q)
			}
			return sumOf("seventh")(q)
		}
		r.probe = func(ctx context.Context, p *api.Probe) *api.Sample {
			select {
			case <-answers:
			case <-ctx.Done():
			}
			return lengthOf(p)
		}
		r.deploy("s")
		r.deploy("slow")
		r.send(web, 40)
		r.pass(time.Minute)
		require.Equal(r, 4, r.count(web))
		require.NotEmpty(r, r.describe("slow/web").Load.Requests)

		// Another service with the same id gets neither the history nor the wish.
		r.change(func(w *simulate.World) error { return w.SetStack("slow", api.StackRemove) })
		r.pass(time.Second)
		r.deploy("slow")
		require.Nil(r, r.describe("slow/web").Load)
		answers <- struct{}{}
		r.pass(time.Minute)
		require.Equal(r, 1, r.count("slow/web"))
	})
}

func TestTunnelsCountAsUse(t *testing.T) {
	withRig(t, func(r *rig) {
		r.deploy("s")
		for range 3 { // too short for a node to report them
			r.pass(4 * time.Minute)
			r.loop.NoteTunnel(web)
		}
		r.with(func() { r.entered = []string{web} })
		r.stop()
		r.lead()
		r.pass(10 * time.Minute)
		require.Empty(r, r.changes(web))
		r.with(func() { r.entered = nil })
		r.pass(6 * time.Minute)
		require.Equal(r, []int32{0}, r.changes(web))
	})
}

func TestAPolicyWakesItsServiceButNoneOfAnotherStack(t *testing.T) {
	withRig(t, func(r *rig) {
		var jobs atomic.Int32
		r.probe = func(context.Context, *api.Probe) *api.Sample {
			return &api.Sample{Value: proto.Float64(float64(jobs.Load()))}
		}
		r.policy = func(q rollout.Question) (*api.Op, error) {
			switch {
			case q.Rollout.ServiceId != web:
				return byRequests(q)
			case len(q.Journal) == 1:
				url := api.Url{Scheme: "http", Service: "t/web", Port: 80}.Placeholder()
				return &api.Op{Kind: api.OpCheck, Probe: &api.Probe{Type: api.ProbeHTTP, Url: url}}, nil
			}
			return &api.Op{Kind: api.OpSucceed, Count: int32(q.Journal[1].Samples[0].GetValue())}, nil
		}
		r.deploy("s")
		r.deploy("t")
		r.pass(10 * time.Minute)
		jobs.Store(3)
		r.pass(10 * time.Minute)
		require.Equal(r, []int32{0, 1, 3}, r.changes(web))
		require.Equal(r, []int32{0}, r.changes("t/web"))
	})
}
