package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"orch/cmd/internal/testhosts/autoscaled"
	"orch/internal/wake"
)

// guardedPlaybook has the strategy's defaults for the version that fails. The others switch at once, and the bad one
// then leaves the old tasks standing by.
const guardedPlaybook = `load("@orch//traffic.star", "guarded")
tag = param("tag")
stack("bench", services = [service(
    "web", image = param("image"), replicas = param("replicas", default = 1), ports = [8888],
    env = {"TAG": tag, "FAULT": "errors" if tag == "failing" else ""},
    health = health.http("/health", port = 8888), routes = [route("web.example.com", tls = "off")],
    update = rollout(strategy = guarded, monitor = "1s",
        params = {} if tag == "failing" else {"weights": [], "standby": "1h" if tag == "bad" else "0s"}),
)])
`

const guardedRate = 50 // requests per second

// measureGuarded counts the requests that a bad release fails, and times rollbacks to tasks that stand by.
func (m *rollbackMeter) measureGuarded(ctx context.Context, rounds int, f *figures) error {
	if err := os.WriteFile(m.playbook, []byte(guardedPlaybook), 0o644); err != nil {
		return err
	}
	if err := m.release(ctx, image2, "good"); err != nil {
		return err
	}
	var failed []int
	var ours, theirs []time.Duration
	var steady autoscaled.Tally
	for range rounds {
		var tally autoscaled.Tally
		stop := m.load(ctx, guardedRate, &tally)
		err := m.release(ctx, image1, "failing")
		if err == nil || !strings.Contains(err.Error(), "the new version failed") {
			stop()
			return errors.Join(errors.New("the failing version wasn't rolled back for its errors"), err)
		}
		err = m.settle(ctx, image2)
		stop()
		if err != nil {
			return err
		}
		_, lost, _ := tally.Result()
		took, bare, err := m.standbyRound(ctx, &steady)
		if err != nil {
			return err
		}
		fmt.Fprintf(os.Stderr, "bench:   %d failed; orch %s, Docker alone %s\n", len(lost), short(took), short(bare))
		failed = append(failed, len(lost))
		ours = append(ours, took)
		theirs = append(theirs, bare)
	}
	f.add("guarded: failed requests of a version that fails all, worst round", fmt.Sprint(slices.Max(failed)),
		fmt.Sprintf("%d requests per second", guardedRate), "at most 10")
	took, bare := median(ours), median(theirs)
	f.add(fmt.Sprintf("guarded, %d replicas standing by: command to the last bad response", m.replicas), short(took),
		fmt.Sprintf("%s times Docker's %s", ratio(took, bare), short(bare)), "at most 0.1 times")
	f.addLost("guarded: requests lost in those rollbacks", &steady)
	return nil
}

// standbyRound times Docker alone, and then a rollback while the old tasks stand by.
func (m *rollbackMeter) standbyRound(ctx context.Context, t *autoscaled.Tally) (took, bare time.Duration, err error) {
	stop := m.load(ctx, rollbackRate, t)
	defer stop()
	if bare, err = m.timeDocker(ctx); err != nil {
		return 0, 0, err
	}
	m.lastBad.Store(nil)
	deploying, ended := context.WithCancelCause(ctx)
	go func() { ended(m.release(ctx, image1, "bad")) }() // the rollback makes it fail
	for m.lastBad.Load() == nil || !wake.Sleep(deploying, cleanupFor) {
		if !wake.Sleep(deploying, 100*time.Millisecond) {
			return 0, 0, fmt.Errorf("the bad version got no requests: %w", context.Cause(deploying))
		}
	}
	started := time.Now()
	if err := m.do(ctx, "rollback", "bench", "--yes"); err != nil {
		return 0, 0, err
	}
	<-deploying.Done()
	if err := m.settle(ctx, image2); err != nil {
		return 0, 0, err
	}
	stop()
	took, err = m.untilLastBad(started)
	return took, bare, err
}
