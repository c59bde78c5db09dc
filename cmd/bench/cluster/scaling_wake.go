package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"orch/cmd/internal/testhosts"
	"orch/cmd/internal/testhosts/autoscaled"
	"orch/internal/wake"
)

// wakeSteps are the parts of a wake, between the times that the state records.
var wakeSteps = [...]string{
	"request to decision", "task created", "task prepared", "container started", "task ready", "response",
}

// wakes compares the first response after sleep with that after `docker run`, in turns.
func (s *scaler) wakes(ctx context.Context) error {
	const sleeps = `autoscale(min = 0, max = 1, sleep_after = "1s")`
	kinds := []struct {
		name, what, goal string
		took             []time.Duration
		steps            [len(wakeSteps)][]time.Duration
	}{
		{name: "checked", what: "first response after sleep, with a health check", goal: "at most 1.2 times"},
		{name: "unchecked", what: "the same without a health check", goal: "at most 1.2 times"},
		{name: "shop", what: "the same with a check, and a database that wakes first"},
	}
	if err := s.release(ctx, `web("checked", `+sleeps+`)`, `web("unchecked", `+sleeps+`, health = None)`,
		`web("shop", `+sleeps+`, depends_on = [ready(db)])`, "db"); err != nil {
		return err
	}
	var bare []time.Duration
	for round := range 3 * s.rounds {
		for i := range kinds {
			k := &kinds[i]
			if err := s.awaitQuiet(ctx, "checked", "unchecked", "shop", "db"); err != nil {
				return err
			}
			if i == 0 {
				took, err := firstAnswer(ctx, s.Hosts[round%len(s.Hosts)])
				if err != nil {
					return err
				}
				bare = append(bare, took)
				wake.Sleep(ctx, quietFor)
			}
			times, err := s.wake(ctx, s.Hosts[round%len(s.Hosts)], k.name)
			if err != nil {
				return err
			}
			k.took = append(k.took, times[len(wakeSteps)].Sub(times[0]))
			for j := range wakeSteps {
				k.steps[j] = append(k.steps[j], times[j+1].Sub(times[j]))
			}
		}
	}
	for _, k := range kinds {
		ours, theirs := median(k.took), median(bare)
		s.add(k.what, fmt.Sprintf("%d ms", ours.Milliseconds()),
			fmt.Sprintf("%s times docker run's %d ms", ratio(ours, theirs), theirs.Milliseconds()), k.goal)
		fmt.Fprintf(os.Stderr, "bench:   %s, in ms:", k.name)
		for j, step := range wakeSteps {
			fmt.Fprintf(os.Stderr, " %s %d;", step, median(k.steps[j]).Milliseconds())
		}
		fmt.Fprintln(os.Stderr)
	}
	return nil
}

// quietFor is how long Docker gets to clean up after a container, before the next start is measured.
const quietFor = 500 * time.Millisecond

func (s *scaler) awaitQuiet(ctx context.Context, names ...string) error {
	for _, name := range names {
		if err := s.cluster.AwaitAsleep(ctx, serviceID(name)); err != nil {
			return err
		}
	}
	wake.Sleep(ctx, quietFor)
	return ctx.Err()
}

// wake sends a request to a sleeping service, and returns when it was sent and when each of wakeSteps ended.
func (s *scaler) wake(ctx context.Context, through *testhosts.Host, name string) ([]time.Time, error) {
	sent := time.Now()
	status, text, err := autoscaled.Send(ctx, through, hostname(name), "/", nil)
	responded := time.Now()
	if err != nil || status != http.StatusOK {
		return nil, errors.Join(fmt.Errorf("%s responded with %d: %q", name, status, text), err)
	}
	tasks, err := s.cluster.LiveTasks(ctx, serviceID(name))
	if err != nil {
		return nil, err
	}
	now, err := s.cluster.Scaling(ctx, serviceID(name))
	if err != nil {
		return nil, err
	}
	changes := autoscaled.ChangesSince(now, sent)
	if len(changes) == 0 || len(tasks) != 1 {
		return nil, fmt.Errorf("after a wake, %s has the changes %v and the tasks %v", name, changes, tasks)
	}
	t := tasks[0]
	return []time.Time{
		sent, changes[0].At.AsTime(), t.CreatedAt.AsTime(), t.Status.GetPreparedAt().AsTime(),
		t.Status.GetStartedAt().AsTime(), t.Status.GetReadySince().AsTime(), responded,
	}, nil
}

// firstAnswer returns how long it takes from `docker run` until the container responds on a published port.
func firstAnswer(ctx context.Context, h *testhosts.Host) (time.Duration, error) {
	const port = "18888"
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: time.Second}
	started := time.Now()
	id, err := h.RunDocker(ctx, "run", "-d", "-p", port+":8888", image1)
	if err != nil {
		return 0, err
	}
	err = poll(ctx, time.Minute, time.Millisecond, func(context.Context) (bool, error) {
		r, err := client.Get("http://" + h.Addr + ":" + port)
		if err != nil {
			return false, err
		}
		return r.StatusCode == http.StatusOK, r.Body.Close()
	})
	took := time.Since(started)
	_, errRemove := h.RunDocker(ctx, "rm", "-f", id)
	return took, errors.Join(err, errRemove)
}
