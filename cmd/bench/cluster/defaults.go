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

// defaultsPlaybook has a route, and no option for its updates. Swarm's service gets no published port, which would need
// IPVS. Neither has a health check.
const defaultsPlaybook = `tag = param("tag")
stack("bench", services = [service(
    "web", image = param("image"), replicas = param("replicas", default = 1), ports = [8888],
    env = {"TAG": tag, "FAULT": "errors" if tag == "failing" else ""},
    routes = [route("web.example.com", tls = "off")],
)])
`

var defaultsSizes = []int{1, 3, twelve}

// defaults times updates without any option, by the commands that wait for them. Swarm goes first, on the same hosts.
func defaults(ctx context.Context, c Config, rounds int) (f figures, err error) {
	if c.skips(ctx, nil, "defaults") {
		return nil, nil
	}
	fmt.Fprintln(os.Stderr, "bench: defaults …")
	err = onHosts(ctx, func(ctx context.Context, w *world) error {
		theirs, err := timeSwarmDefaults(ctx, &swarm{world: w}, rounds)
		if err != nil {
			return fmt.Errorf("cannot time Swarm: %w", err)
		}
		return w.withOrch(ctx, c.Orch, func(o *orch) error {
			return (&rollbackMeter{orch: o}).measureDefaults(ctx, rounds, theirs, &f)
		})
	})
	return f, err
}

// timeSwarmDefaults returns the median time of an update, by the number of replicas.
func timeSwarmDefaults(ctx context.Context, s *swarm, rounds int) (map[int]time.Duration, error) {
	if err := s.form(ctx); err != nil {
		return nil, err
	}
	service := func(format string, args ...any) error {
		_, err := s.Hosts[0].RunDocker(ctx, strings.Fields("service "+fmt.Sprintf(format, args...))...)
		return err
	}
	const create = "create -q --no-resolve-image --name web --network bench --endpoint-mode dnsrr --replicas %d %s"
	times := map[int]time.Duration{}
	for _, replicas := range defaultsSizes {
		if err := service(create, replicas, image1); err != nil {
			return nil, err
		}
		took, err := timeRounds(ctx, rounds, func(round int) error {
			return service("update -q --no-resolve-image --env-add ROUND=%d web", round)
		})
		if err := errors.Join(err, service("rm web")); err != nil {
			return nil, err
		}
		times[replicas] = took
	}
	return times, s.end(ctx)
}

// timeRounds returns the median time of an update. Docker gets time to clean up before each.
func timeRounds(ctx context.Context, rounds int, update func(round int) error) (time.Duration, error) {
	var all []time.Duration
	for round := range rounds {
		wake.Sleep(ctx, cleanupFor)
		started := time.Now()
		if err := update(round); err != nil {
			return 0, err
		}
		all = append(all, time.Since(started))
	}
	return median(all), nil
}

// measureDefaults times orch's updates without and with clients, and then deploys a version that fails every request.
func (m *rollbackMeter) measureDefaults(
	ctx context.Context, rounds int, theirs map[int]time.Duration, f *figures,
) error {
	if err := os.WriteFile(m.playbook, []byte(defaultsPlaybook), 0o644); err != nil {
		return err
	}
	images, updates := []string{image1, image2}, 0
	update := func(int) error {
		updates++
		return m.do(ctx, "deploy", m.playbook, "--yes",
			"--set", "image="+images[updates%2], "--set", "tag=good", "--set", fmt.Sprint("replicas=", m.replicas))
	}
	for _, m.replicas = range defaultsSizes {
		if err := m.release(ctx, images[updates%2], "good"); err != nil {
			return err
		}
		quiet, err := timeRounds(ctx, rounds, update)
		if err != nil {
			return err
		}
		stop := m.load(ctx, guardedRate, &m.tally)
		busy, err := timeRounds(ctx, rounds, update)
		stop()
		if err != nil {
			return err
		}
		goal := "at most 12 s"
		if m.replicas == twelve {
			goal = "at most 0.5 times"
		}
		beside := fmt.Sprintf("%s times Swarm's %s", ratio(quiet, theirs[m.replicas]), short(theirs[m.replicas]))
		f.add(fmt.Sprintf("update of %d, without visitors", m.replicas), short(quiet), beside, goal)
		f.add(fmt.Sprintf("update of %d, busy", m.replicas), short(busy), fmt.Sprint(guardedRate, " a second"), goal)
	}
	f.addLost("requests lost in those updates", &m.tally)
	return m.measureBadRelease(ctx, rounds, f)
}

func (m *rollbackMeter) measureBadRelease(ctx context.Context, rounds int, f *figures) error {
	var failed []int
	for range rounds {
		var tally autoscaled.Tally
		stop := m.load(ctx, guardedRate, &tally)
		err := m.release(ctx, image1, "failing")
		stop()
		if err == nil || !strings.Contains(err.Error(), "was rolled back") {
			return errors.Join(errors.New("the failing version wasn't rolled back"), err)
		}
		_, lost, _ := tally.Result()
		failed = append(failed, len(lost))
	}
	f.add("failed requests of a version that fails all, worst round", fmt.Sprint(slices.Max(failed)),
		fmt.Sprint(guardedRate, " a second"), "at most 10")
	return nil
}
