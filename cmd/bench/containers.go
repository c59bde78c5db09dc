package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"orch/cmd/internal/testhosts"
	"orch/internal/wake"
)

const (
	image  = "orch-bench/server:1"
	twelve = 12

	bridge       = "bridge" // Docker's default network
	benchNetwork = "orch-bench"
)

// prepare creates the image: one static program that serves HTTP.
func (b *bench) prepare(ctx context.Context) error {
	if _, err := docker(ctx, "version"); err != nil {
		return fmt.Errorf("it needs Docker and its CLI: %w", err)
	}
	archive, err := testhosts.Archive(ctx, "orch/cmd/demo/dashboard", filepath.Join(b.dir, "server"))
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "docker", "import", "-c", `ENTRYPOINT ["/server"]`, "-", image)
	cmd.Stdin = archive
	_, err = testhosts.Output(cmd)
	return err
}

// playbook writes a playbook with one service of twelve replicas.
func (b *bench) playbook(stack, tag string) (string, error) {
	path := filepath.Join(b.dir, stack+".star")
	text := fmt.Sprintf(`stack(%q, services = [service(
    "web", image = %q, replicas = %d, env = {"TAG": %q},
    health = health.http("/health", port = 8888, interval = "1s"), stop_grace = "1s", drain = "0s",
    update = rollout(parallelism = 2, monitor = "100ms"),
)])
`, stack, image, twelve, tag)
	return path, os.WriteFile(path, []byte(text), 0o600)
}

// daemon creates the image, and starts a new local cluster without services; down ends it.
func (b *bench) daemon(ctx context.Context, name string) (home string, down func(), err error) {
	if err := b.prepare(ctx); err != nil {
		return "", nil, err
	}
	return b.daemonWith(ctx, name, `stack("empty", services = [])`+"\n")
}

// daemonWith starts a new local cluster that runs a playbook; down ends it.
func (b *bench) daemonWith(ctx context.Context, name, playbook string) (home string, down func(), err error) {
	home = filepath.Join(b.dir, name)
	path := home + ".star"
	if err := os.WriteFile(path, []byte(playbook), 0o600); err != nil {
		return "", nil, err
	}
	if _, err := b.orchRun(ctx, home, "run", "-d", path); err != nil {
		return "", nil, err
	}
	return home, func() { _, _ = b.orchRun(context.WithoutCancel(ctx), home, "down") }, nil
}

// bare measures how long the docker CLI takes to start n containers in parallel on
// a network. It removes them outside the measurement.
func (b *bench) bare(ctx context.Context, n int, network string) (time.Duration, error) {
	name := func(i int) string { return "orch-bench-bare-" + strconv.Itoa(i) }
	took, err := timed(func() error {
		return parallel(n, func(i int) error {
			_, err := docker(ctx, "run", "-d", "--network", network, "--name", name(i), image)
			return err
		})
	})
	for i := range n {
		_, _ = docker(context.WithoutCancel(ctx), "rm", "-f", name(i))
	}
	return took, err
}

// start compares `orch run` of twelve replicas, until they are healthy, with twelve
// parallel `docker run -d`, in alternating rounds.
func (b *bench) start(ctx context.Context) error {
	home, down, err := b.daemon(ctx, "start")
	if err != nil {
		return err
	}
	defer down()
	if _, err := docker(ctx, "network", "create", benchNetwork); err != nil {
		return err
	}
	defer func() { _, _ = docker(context.WithoutCancel(ctx), "network", "rm", benchNetwork) }()
	var bare, alike, warm, cold []time.Duration
	for i := range b.rounds {
		stack, own := fmt.Sprintf("start-%d", i), filepath.Join(b.dir, fmt.Sprintf("cold-%d", i))
		path, err := b.playbook(stack, "1")
		if err != nil {
			return err
		}
		run := func(home string, args []string, undo ...string) (time.Duration, error) {
			d, err := timed(func() error { _, err := b.orchRun(ctx, home, args...); return err })
			_, undoErr := b.orchRun(context.WithoutCancel(ctx), home, undo...)
			return d, cmp.Or(err, undoErr)
		}
		all := []struct {
			times   *[]time.Duration
			measure func() (time.Duration, error)
		}{
			{&bare, func() (time.Duration, error) { return b.bare(ctx, twelve, bridge) }},
			{&alike, func() (time.Duration, error) { return b.bare(ctx, twelve, benchNetwork) }},
			{&warm, func() (time.Duration, error) { return run(home, []string{"run", path}, "stack", "rm", stack) }},
			{&cold, func() (time.Duration, error) { return run(own, []string{"run", "-d", path}, "down") }},
		}
		for _, next := range rand.Perm(len(all)) { // each leaves work to the kernel that slows the next one down
			d, err := all[next].measure()
			if err != nil {
				return err
			}
			*all[next].times = append(*all[next].times, d)
		}
	}
	const peer = "12 parallel docker run -d"
	b.rows = append(b.rows, row{
		what: "orch run, 12 replicas healthy, cluster running",
		got:  median(warm), peer: median(bare), than: peer, goal: "1.3",
		note: "orch's are on a network of their own and passed a health check",
	}, row{
		what: "the same",
		got:  median(warm), peer: median(alike), than: "the same on a network of their own", goal: "1.1",
		note: "which exists already, without health checks",
	}, row{
		what: "the same, cluster created by the same command",
		got:  median(cold), peer: median(bare), than: peer, goal: "1.3",
	})
	return nil
}

type task struct {
	ID     string `json:"id"`
	Status struct {
		Ready      bool      `json:"ready"`
		ReadySince time.Time `json:"ready_since"`
		RuntimeID  string    `json:"runtime_id"`
	} `json:"status"`
}

// orchJSON runs a command and decodes its output.
func (b *bench) orchJSON(ctx context.Context, home string, to any, args ...string) error {
	out, err := b.orchRun(ctx, home, args...)
	if err != nil {
		return err
	}
	return json.Unmarshal([]byte(out), to)
}

// heal kills one container of twelve and waits until its successor is ready.
func (b *bench) heal(ctx context.Context) error {
	home, down, err := b.daemon(ctx, "heal")
	if err != nil {
		return err
	}
	defer down()
	path, err := b.playbook("heal", "1")
	if err != nil {
		return err
	}
	if _, err := b.orchRun(ctx, home, "run", path); err != nil {
		return err
	}
	if !wake.Sleep(ctx, 11*time.Second) { // only a task that was healthy for 10 s is replaced at once
		return ctx.Err()
	}
	var heal, bare []time.Duration
	for i := range min(b.rounds, twelve) {
		var all []task
		if err := b.orchJSON(ctx, home, &all, "ps", "heal", "-o", "json"); err != nil {
			return err
		}
		victim := ""
		for _, t := range all {
			if strings.HasPrefix(t.ID, fmt.Sprintf("heal/web.%d#", i+1)) {
				victim = t.Status.RuntimeID
			}
		}
		killed := time.Now()
		if _, err := docker(ctx, "kill", victim); err != nil {
			return err
		}
		ready, err := b.healed(ctx, home, fmt.Sprintf("heal/web.%d#2", i+1))
		if err != nil {
			return err
		}
		heal = append(heal, ready.Sub(killed))
		d, err := b.bare(ctx, 1, bridge)
		if err != nil {
			return err
		}
		bare = append(bare, d)
	}
	b.rows = append(b.rows, row{
		what: "docker kill of one of 12, to its successor healthy",
		got:  median(heal), peer: median(bare), than: "one docker run -d", goal: "under 1s",
		note: "docker kill included",
	})
	return nil
}

// healed returns when a task became ready. It asks rarely, so as not to slow it down.
func (b *bench) healed(ctx context.Context, home, id string) (time.Time, error) {
	for wake.Sleep(ctx, time.Second) {
		var all []task
		if err := b.orchJSON(ctx, home, &all, "ps", "heal", "-o", "json"); err != nil {
			return time.Time{}, err
		}
		for _, t := range all {
			if t.ID == id && t.Status.Ready {
				return t.Status.ReadySince, nil
			}
		}
	}
	return time.Time{}, ctx.Err()
}

// update compares a rolling update of twelve by two with the same by hand:
// two parallel docker run, two parallel docker rm, six times.
func (b *bench) update(ctx context.Context) error {
	home, down, err := b.daemon(ctx, "update")
	if err != nil {
		return err
	}
	defer down()
	var ours, hand []time.Duration
	for i := range b.rounds + 1 {
		path, err := b.playbook("update", strconv.Itoa(i))
		if err != nil {
			return err
		}
		d, err := timed(func() error { _, err := b.orchRun(ctx, home, "run", path); return err })
		if err != nil {
			return err
		}
		if i == 0 {
			continue // the first is no update
		}
		ours = append(ours, d)
		if d, err = b.byHand(ctx); err != nil {
			return err
		}
		hand = append(hand, d)
	}
	b.rows = append(b.rows, row{
		what: "rolling update of 12 by 2, monitor 0.1 s",
		got:  median(ours), peer: median(hand), than: "the same by hand, without checks",
		note: "each batch healthy before the next",
	})
	return nil
}

// byHand measures the update with the docker CLI.
func (b *bench) byHand(ctx context.Context) (time.Duration, error) {
	name := func(version string, i int) string { return fmt.Sprintf("orch-bench-%s-%d", version, i) }
	run := func(version string, i int) error {
		_, err := docker(ctx, "run", "-d", "--name", name(version, i), image)
		return err
	}
	defer func() {
		for i := range twelve {
			_, _ = docker(context.WithoutCancel(ctx), "rm", "-f", name("old", i), name("new", i))
		}
	}()
	if err := parallel(twelve, func(i int) error { return run("old", i) }); err != nil {
		return 0, err
	}
	return timed(func() error {
		for batch := range twelve / 2 {
			if err := parallel(2, func(i int) error { return run("new", 2*batch+i) }); err != nil {
				return err
			}
			err := parallel(2, func(i int) error {
				_, err := docker(ctx, "stop", "-t", "1", name("old", 2*batch+i))
				return err
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// idle measures the memory of engine and agent while three services run.
func (b *bench) idle(ctx context.Context) error {
	text := `stack("idle", services = [
    service("s%d" % i, runtime = "process", command = ["sleep", "1000"], stop_grace = "1s",
        update = rollout(monitor = "0s"))
    for i in range(3)
])
`
	home, down, err := b.daemonWith(ctx, "idle", text)
	if err != nil {
		return err
	}
	defer down()
	if !wake.Sleep(ctx, 10*time.Second) {
		return ctx.Err()
	}
	var daemon struct{ PID int }
	if err := b.orchJSON(ctx, home, &daemon, "host", "status", "--dir", home); err != nil {
		return err
	}
	status, err := testhosts.Status(daemon.PID)
	if err != nil {
		return err
	}
	info, err := os.Stat(b.orch)
	if err != nil {
		return err
	}
	b.rows = append(b.rows, row{
		what: "engine and agent, idle, resident memory", goal: "under 60 MiB",
		note: fmt.Sprintf("%.1f MiB", float64(status.VmRSS)/(1<<20)),
	}, row{
		what: "the binary",
		note: fmt.Sprintf("%.1f MiB", float64(info.Size())/(1<<20)),
	})
	return nil
}
