package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"
)

const overloadPlaybook = `stack("bench", services = [service(
    "web", image = param("image"), replicas = param("replicas", default = 1), env = {"TAG": param("tag")},
    ports = [8888], health = health.http("/health", port = 8888), update = rollout(parallelism = 4, monitor = "1s"),
)])
`

// overloads measures releases that ask more of Docker than it can do at once.
func overloads(ctx context.Context, c Config, rounds int) (f figures, err error) {
	if c.skips(ctx, nil, "overload") {
		return nil, nil
	}
	fmt.Fprintln(os.Stderr, "bench: overload …")
	err = inCluster(ctx, c.Orch, func(o *orch) error {
		m := &rollbackMeter{orch: o, replicas: 10 * twelve}
		if err := m.prepare(ctx, overloadPlaybook); err != nil {
			return err
		}
		return errors.Join(m.measureMany(ctx, rounds, &f), m.measureThrottled(ctx, &f))
	})
	return f, err
}

// measureMany compares a first release, until its last task is ready, with Docker's starts of as many containers.
func (m *rollbackMeter) measureMany(ctx context.Context, rounds int, f *figures) error {
	var ours, theirs []time.Duration
	for range rounds {
		bare, err := m.timeDocker(ctx)
		if err != nil {
			return err
		}
		started := time.Now()
		if err := m.release(ctx, image1, "many"); err != nil {
			return err
		}
		_, ready, err := m.progress(ctx)
		if err := errors.Join(err, m.remove(ctx), m.until(ctx, m.Hosts, "nothing runs", count(0))); err != nil {
			return err
		}
		fmt.Fprintf(os.Stderr, "bench:   orch %s, Docker alone %s\n", short(ready.Sub(started)), short(bare))
		ours, theirs = append(ours, ready.Sub(started)), append(theirs, bare)
	}
	took, bare := median(ours), median(theirs)
	f.add(fmt.Sprintf("%d replicas: command to the last ready task", m.replicas), short(took),
		fmt.Sprintf("%s times Docker's %s", ratio(took, bare), short(bare)), "at most 1.2 times")
	return nil
}

// measureThrottled deploys and updates a service while each Docker has a tenth of a core. A rollback is an error.
func (m *rollbackMeter) measureThrottled(ctx context.Context, f *figures) error {
	m.replicas = twelve
	for _, h := range m.Hosts {
		if err := h.ThrottleDocker(10); err != nil {
			return err
		}
	}
	for i, step := range []struct{ name, image string }{{"deploy", image1}, {"update", image2}} {
		started := time.Now()
		if err := m.release(ctx, step.image, step.name); err != nil {
			return err
		}
		attempts, ready, err := m.progress(ctx)
		if err != nil {
			return err
		}
		f.add("12 replicas, Docker on a tenth of a core: "+step.name, short(ready.Sub(started)),
			fmt.Sprintf("attempts for a slot so far: %d", attempts), fmt.Sprintf("at most %d", i+1))
	}
	return nil
}

// progress returns the highest attempt of the stack's slots, and when the last of its tasks became ready.
func (o *orch) progress(ctx context.Context) (attempts int, ready time.Time, err error) {
	tasks, err := o.ps(ctx, "bench")
	for _, t := range tasks {
		attempts = max(attempts, t.Attempt)
		if t.Status.ReadySince.After(ready) {
			ready = t.Status.ReadySince
		}
	}
	return attempts, ready, err
}
