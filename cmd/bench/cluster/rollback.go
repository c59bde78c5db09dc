package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"orch/cmd/internal/testhosts"
	"orch/cmd/internal/testhosts/autoscaled"
	"orch/internal/wake"
)

// rollbackPlaybook has a canary in its good version. The bad one is deployed all at once, which only saves time.
const rollbackPlaybook = `load("@orch//rollout.star", "canary")
tag, replicas = param("tag"), param("replicas", default = 1)
stack("bench", services = [service(
    "web", image = param("image"), replicas = replicas, env = {"TAG": tag}, ports = [8888],
    health = health.http("/health", port = 8888), routes = [route("web.example.com", tls = "off")],
    update = rollout(parallelism = replicas, monitor = "1s") if tag == "bad" else
        rollout(strategy = canary, params = {"bake": "6h"}, monitor = "1s"),
)])
`

const (
	rollbackRate = 200 // requests per second
	// cleanupFor is how long Docker gets to clean up after many containers, before the next starts are measured.
	cleanupFor = 3 * time.Second
)

// rollbacks measures `orch rollback --now` and the strategy guarded.
func rollbacks(ctx context.Context, c Config, rounds int) (f figures, err error) {
	if c.skips(ctx, nil, "rollback") {
		return nil, nil
	}
	fmt.Fprintln(os.Stderr, "bench: rollback …")
	err = inCluster(ctx, c.Orch, func(o *orch) error {
		return (&rollbackMeter{orch: o, replicas: cmp.Or(c.Replicas, twelve)}).measure(ctx, rounds, &f)
	})
	return f, err
}

// rollbackMeter compares rollbacks of a service with Docker's starts of as many containers.
type rollbackMeter struct {
	*orch
	replicas int
	tally    autoscaled.Tally
	lastBad  atomic.Pointer[time.Time] // when the bad version's last response arrived
}

// prepare writes the playbook, and creates the network for Docker's own containers.
func (m *rollbackMeter) prepare(ctx context.Context, playbook string) error {
	return errors.Join(os.WriteFile(m.playbook, []byte(playbook), 0o644),
		m.onAll(ctx, "network", "create", bareNetwork))
}

func (m *rollbackMeter) measure(ctx context.Context, rounds int, f *figures) error {
	if err := m.prepare(ctx, rollbackPlaybook); err != nil {
		return err
	}
	if err := m.release(ctx, image1, "good"); err != nil {
		return err
	}
	var ours, theirs []time.Duration
	for range rounds {
		if err := m.release(ctx, image2, "bad"); err != nil {
			return err
		}
		took, bare, err := m.round(ctx)
		if err != nil {
			return err
		}
		fmt.Fprintf(os.Stderr, "bench:   orch %s, Docker alone %s\n", short(took), short(bare))
		ours, theirs = append(ours, took), append(theirs, bare)
	}
	took, bare := median(ours), median(theirs)
	f.add(fmt.Sprintf("%d replicas: command to the bad version's last response", m.replicas), short(took),
		fmt.Sprintf("%s times Docker's %s", ratio(took, bare), short(bare)), "at most 1.2 times")
	f.addLost("requests lost", &m.tally)
	return m.measureGuarded(ctx, rounds, f)
}

func (m *rollbackMeter) release(ctx context.Context, image, tag string) error {
	err := m.do(ctx, "run", m.playbook, "--yes",
		"--set", "image="+image, "--set", "tag="+tag, "--set", fmt.Sprint("replicas=", m.replicas))
	if err != nil {
		return err
	}
	return m.settle(ctx, image)
}

// settle waits until only the service's containers run, with an image, and Docker is quiet.
func (m *rollbackMeter) settle(ctx context.Context, image string) error {
	defer wake.Sleep(ctx, cleanupFor)
	return m.until(ctx, m.Hosts, "only "+image+" runs", func(all []container) bool {
		return len(all) == m.replicas && !slices.ContainsFunc(all, func(c container) bool { return c.Image != image })
	})
}

// round times Docker alone and then the rollback. Both start while the bad version serves the same load.
func (m *rollbackMeter) round(ctx context.Context) (took, bare time.Duration, err error) {
	stop := m.load(ctx, rollbackRate, &m.tally)
	defer stop()
	if bare, err = m.timeDocker(ctx); err != nil {
		return 0, 0, err
	}
	started := time.Now()
	if err := m.do(ctx, "rollback", "bench", "--now", "--yes"); err != nil {
		return 0, 0, err
	}
	if err := m.settle(ctx, image1); err != nil {
		return 0, 0, err
	}
	stop()
	took, err = m.untilLastBad(started)
	return took, bare, err
}

func (m *rollbackMeter) untilLastBad(started time.Time) (time.Duration, error) {
	last := m.lastBad.Load()
	if last == nil || last.Before(started) {
		return 0, errors.New("the bad version wasn't serving when the rollback started")
	}
	return last.Sub(started), nil
}

// load sends a number of requests per second until stop is called, which waits for their responses.
func (m *rollbackMeter) load(ctx context.Context, rate int, t *autoscaled.Tally) (stop func()) {
	return inBackground(ctx, func(ctx context.Context) {
		autoscaled.Attach(m.Set).Repeat(ctx, math.MaxInt, time.Second/time.Duration(rate), t, m.requestTag)
	})
}

// requestTag asks which version serves. It sends a POST, since a proxy may repeat a GET and so hide its loss.
func (m *rollbackMeter) requestTag(ctx context.Context, to *testhosts.Host) error {
	status, text, err := autoscaled.Send(ctx, to, hostname("web"), "/env?name=TAG", http.NoBody)
	switch now := time.Now(); {
	case err != nil:
		return err
	case text == "bad\n":
		m.lastBad.Store(&now)
	case text != "good\n":
		return fmt.Errorf("%s responded with %d: %q", to.Name, status, text)
	}
	return nil
}

// timeDocker returns how long Docker's API takes to create and start the good image's containers, all at once. It then
// removes them.
func (m *rollbackMeter) timeDocker(ctx context.Context) (time.Duration, error) {
	var starts, removals errgroup.Group
	started := time.Now()
	for i := range m.replicas {
		starts.Go(func() error { return startBare(ctx, m.world, m.Hosts[i%len(m.Hosts)], bareNetwork, image1) })
	}
	if err := starts.Wait(); err != nil {
		return 0, err
	}
	took := time.Since(started)
	all, err := m.running(ctx, m.Hosts)
	for _, c := range all {
		if c.Image == image1 {
			path := "/containers/" + c.ID + "?force=true"
			removals.Go(func() error { return m.ask(ctx, c.on, http.MethodDelete, path, nil, nil) })
		}
	}
	if err := errors.Join(err, removals.Wait()); err != nil {
		return 0, err
	}
	wake.Sleep(ctx, cleanupFor)
	return took, nil
}
