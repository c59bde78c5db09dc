package worker_test

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/agent/backup/freeze"
	"orch/agent/health"
	"orch/agent/task"
	"orch/agent/worker"
	"orch/engine/api"
)

// freezing is a fake that can freeze its tasks.
type freezing struct {
	*fake
	frozen map[string]bool
	refuse string // the task that can't be frozen
}

func (f *freezing) Freeze(_ context.Context, id string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if id == f.refuse {
		return errors.New("unable to freeze")
	}
	if th := f.things[id]; th == nil || th.seen.Phase != task.Running {
		return task.ErrEnded
	}
	f.frozen[id] = true
	return nil
}

func (f *freezing) Thaw(ctx context.Context, id string) (bool, error) {
	if err := f.answer(ctx); err != nil {
		return false, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.call("thaw", id)
	defer delete(f.frozen, id)
	return f.frozen[id], nil
}

// cold is a rig with such a fake, and with real health checks whose probes time out while the task main is frozen.
type cold struct {
	*rig
	rt *freezing
}

func coldBubble(t *testing.T, test func(cold)) {
	synctest.Test(t, func(t *testing.T) {
		rt := &freezing{fake: newFake(), frozen: map[string]bool{}}
		c := cold{&rig{T: t, rt: rt.fake, known: map[string]*api.TaskStatus{}}, rt}
		probe := func(ctx context.Context) error {
			if _ = sleep(ctx, 500*time.Millisecond); slices.Contains(c.frozen(), main) {
				<-ctx.Done()
			}
			return nil
		}
		checks := func(ctx context.Context, h *api.HealthCheck, _ string,
			_ func(context.Context, []string) (int, string, error), report func(worker.Health),
		) {
			plain := func(ctx context.Context) (health.Warning, error) { return health.Warning{}, probe(ctx) }
			_ = health.Run(ctx, h, plain, func(r health.Result) {
				report(worker.Health{Healthy: r.Healthy, GivenUp: health.Unhealthy(h, r), Reason: r.Error})
			})
		}
		c.w = worker.New(worker.Config{
			Cluster: "c", Runtimes: []worker.Runtime{rt}, Checks: checks, Logger: slog.New(slog.DiscardHandler),
		})
		ctx, cancel := context.WithCancel(context.Background())
		var wg sync.WaitGroup
		wg.Go(func() { _ = c.w.Run(ctx) })
		c.end = func() { cancel(); wg.Wait() }
		defer c.end()
		synctest.Wait()
		test(c)
	})
}

func (c cold) frozen() []string {
	c.rt.mu.Lock()
	defer c.rt.mu.Unlock()
	return slices.Sorted(maps.Keys(c.rt.frozen))
}

func (c cold) change(do func()) {
	c.rt.mu.Lock()
	defer c.rt.mu.Unlock()
	do()
}

var dataRow = &api.Volume{Id: "web/data", Kind: api.VolumeManaged, Runtime: "fake"}

func mounting(stack, source string, readOnly bool) func(*api.Assignment) {
	return func(a *api.Assignment) {
		a.Stack = stack
		a.Spec.Mounts = []*api.Mount{{Type: api.MountVolume, Source: source, ReadOnly: readOnly, Shared: true}}
	}
}

var writingData = mounting("web", "data", false)

func (c cold) pause(maxPause time.Duration) *freeze.Pause {
	c.Helper()
	p, err := c.w.FreezeWriters(c.Context(), dataRow, maxPause)
	require.NoError(c, err)
	return p
}

func thawError(p *freeze.Pause) error {
	_, err := p.Thaw()
	return err
}

func TestAllWritersAreFrozenAndNoneStarts(t *testing.T) {
	coldBubble(t, func(c cold) {
		c.assign(true,
			as(main, writingData, with("logs after alone")),
			as("web/job.1#1", writingData, func(a *api.Assignment) { a.Mode = api.ModeJob }),
			as("other/borrower.1#1", mounting("other", api.VolumeName("web/data", 0), false)),
			as("web/reader.1#1", mounting("web", "data", true)), as("other/app.1#1", mounting("other", "data", false)))
		p := c.pause(time.Minute)
		require.Equal(c, []string{"other/borrower.1#1", main, main + "/logs", "web/job.1#1"}, c.frozen())

		c.assign(false, as("web/late.1#1", writingData), as("web/unrelated.1#1"))
		c.settle(10 * time.Second)
		require.Zero(c, c.rt.done("start", "web/late.1#1"))
		c.want("web/unrelated.1#1", up, true, "")

		paused, err := p.Thaw()
		require.NoError(c, err)
		require.Equal(c, 10*time.Second, paused)
		require.Empty(c, c.frozen())
		c.settle(0)
		c.want("web/late.1#1", up, true, "")
	})
}

func TestChecksRestDuringAPause(t *testing.T) {
	coldBubble(t, func(c cold) {
		second := durationpb.New(time.Second)
		check := &api.HealthCheck{Interval: second, Timeout: second, Retries: 1}
		c.assign(true, as(main, func(a *api.Assignment) { a.Spec.Health, a.Spec.Liveness = check, check }))
		c.settle(1700 * time.Millisecond) // the second probe is in progress
		thaw, err := c.w.Freeze(c.Context(), []string{main}, time.Minute)
		require.NoError(c, err)
		c.settle(30 * time.Second)
		c.want(main, up, true, "")
		require.NoError(c, thaw())
		c.settle(30 * time.Second)
		c.want(main, up, true, "")

		c.change(func() { c.rt.frozen[main] = true }) // the checks work again
		c.settle(5 * time.Second)
		c.want(main, failed, false, "failed its liveness check")
	})
}

func TestAPauseEndsEarly(t *testing.T) {
	for want, disturb := range map[string]func(c cold){
		"thawed after max_pause (1m0s)": func(c cold) { c.settle(time.Minute) },
		"the agent is shutting down":    func(c cold) { c.end() },
		"task web/app.1#1 had to stop": func(c cold) {
			c.assign(false, as(main, func(a *api.Assignment) { a.Desired, a.Drained = stop, true }))
			c.order("thaw "+main, "stop "+main)
		},
	} {
		t.Run(want, func(t *testing.T) {
			coldBubble(t, func(c cold) {
				c.assign(true, as(main, writingData), as("web/app.2#1", writingData))
				p := c.pause(time.Minute)
				disturb(c)
				require.Empty(c, c.frozen())
				require.ErrorContains(c, context.Cause(p.Context()), want)
				require.ErrorContains(c, thawError(p), want)
			})
		})
	}
}

func TestAPauseFailsUnlessAllStayFrozen(t *testing.T) {
	coldBubble(t, func(c cold) {
		c.assign(true, as(main, writingData), as("web/app.2#1", writingData))
		p := c.pause(time.Minute)
		c.change(func() { delete(c.rt.frozen, main) })
		require.ErrorContains(c, thawError(p), `task "web/app.1#1" did not stay frozen`)

		c.change(func() { c.rt.refuse = main })
		_, err := c.w.FreezeWriters(c.Context(), dataRow, time.Minute)
		require.ErrorContains(c, err, "unable to freeze")
		require.Empty(c, c.frozen())

		_, err = c.w.Freeze(c.Context(), []string{"web/none.1#1"}, time.Minute)
		require.ErrorContains(c, err, "not on this node")
	})
}

func TestThawingOutlastsAnOutage(t *testing.T) {
	coldBubble(t, func(c cold) {
		c.assign(true, as(main, writingData))
		p := c.pause(time.Minute)
		c.change(func() { c.rt.down = errors.New("down") })
		require.ErrorContains(c, thawError(p), "orch keeps trying")
		c.settle(time.Hour)
		require.NotEmpty(c, c.frozen())
		c.change(func() { c.rt.down = nil })
		c.settle(time.Second)
		require.Empty(c, c.frozen())
	})
}

func TestAPauseWaitsForItsTurn(t *testing.T) {
	coldBubble(t, func(c cold) {
		c.change(func() { c.rt.starting = 10 * time.Second })
		c.assign(true, as(main, writingData))
		first := c.pause(time.Minute)
		require.Equal(c, []string{main}, c.frozen(), "it waits for a start")

		next := make(chan *freeze.Pause)
		go func() { next <- c.pause(time.Minute) }()
		c.settle(50 * time.Second)
		require.NoError(c, thawError(first))
		second := <-next
		c.settle(50 * time.Second)
		require.Equal(c, []string{main}, c.frozen())
		require.NoError(c, thawError(second))
	})
}

// An agent that has just started doesn't know yet what its tasks mount.
func TestAPauseNeedsTheAssignments(t *testing.T) {
	coldBubble(t, func(c cold) {
		require.NoError(c, c.rt.Prepare(c.Context(), &task.Task{ID: main}, func(string) {}))
		_, err := c.rt.run(&task.Task{ID: main})
		require.NoError(c, err)
		_, err = c.w.FreezeWriters(c.Context(), dataRow, time.Minute)
		require.ErrorContains(c, err, "task web/app.1#1 still runs, although it isn't assigned")

		c.assign(true, as(main, writingData, wasUp))
		p := c.pause(time.Minute)
		require.Equal(c, []string{main}, c.frozen())
		require.NoError(c, thawError(p))
	})
}

func TestAPauseOnlyDependsOnItsOwnTasks(t *testing.T) {
	coldBubble(t, func(c cold) {
		c.assign(true, as(main, writingData, with("logs after alone")), as("other/app.1#1"))
		c.change(func() { c.rt.stuck = "other/app.1#1" })
		p := c.pause(time.Minute)
		require.Equal(c, []string{main, main + "/logs"}, c.frozen())
		require.NoError(c, thawError(p))

		c.change(func() { c.rt.stuck = main + "/logs" })
		_, err := c.w.FreezeWriters(c.Context(), dataRow, time.Minute)
		require.ErrorIs(c, err, context.DeadlineExceeded)
	})
}

func TestAListingThatTimesOutIsNotTakenForEmpty(t *testing.T) {
	coldBubble(t, func(c cold) {
		lost := &task.Task{ID: "web/app.1#0"}
		require.NoError(c, c.rt.Prepare(c.Context(), lost, func(string) {}))
		_, err := c.rt.run(lost)
		require.NoError(c, err)
		c.change(func() { c.rt.stuck = lost.ID })
		c.assign(true, as(main, writingData, func(a *api.Assignment) { a.Spec.Mounts[0].Shared = false }))
		c.settle(time.Minute)
		require.Zero(c, c.rt.done("start", main), "the lost task may still write to its volume")

		c.change(func() { c.rt.stuck = "" })
		c.settle(time.Minute)
		c.order("stop "+lost.ID, "start "+main)
	})
}
