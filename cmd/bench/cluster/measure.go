package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"orch/cmd/internal/testhosts"
	"orch/internal/wake"
)

// system is a cluster with one service of twelve replicas.
type system interface {
	// form creates a cluster in which every host is an engine or a manager and
	// runs tasks. end removes it with all its tasks.
	form(ctx context.Context) error
	end(ctx context.Context) error
	// whole waits until every host is a reachable member.
	whole(ctx context.Context) error
	leader(ctx context.Context) (int, error)
	// deploy creates or updates the service; it may return before all tasks run.
	// Updates replace two at a time, start-first, and monitor each for 0.1 s.
	deploy(ctx context.Context, image string) error
	// fail updates to an image that can't run, and returns when the update has
	// been rolled back. It monitors for 5 s, as Docker may take longer than 0.1 s to report an exit.
	fail(ctx context.Context, image string) error
	remove(ctx context.Context) error
	// write changes the cluster's state through a host.
	write(ctx context.Context, through *testhosts.Host, name string) error
	drain(ctx context.Context, h *testhosts.Host) error
	activate(ctx context.Context, h *testhosts.Host) error
	// processes returns the names of the cluster's processes on a host.
	processes() []string
}

// stopper is a system whose process can be stopped on a host while its tasks keep
// running.
type stopper interface {
	stop(h *testhosts.Host, signal syscall.Signal) error
	start(ctx context.Context, h *testhosts.Host) error
}

// meter measures one system.
type meter struct {
	*world
	system
	add     func(what string, took time.Duration)
	writes  int
	updates int
}

// measure takes all measurements. Their order matters: each starts with the state
// that the previous one leaves. One that fails is skipped and its error printed.
// Unless steps is nil, it takes only those that are named there.
func measure(ctx context.Context, w *world, s system, rounds int, steps []string, t column) error {
	before, _, err := memory(w, "dockerd")
	if err != nil {
		return err
	}
	started := time.Now()
	if err := s.form(ctx); err != nil {
		return errors.Join(err, s.end(context.WithoutCancel(ctx)))
	}
	t.add(form, time.Since(started))
	defer func() {
		if err := s.end(context.WithoutCancel(ctx)); err != nil {
			fmt.Fprintf(os.Stderr, "bench: %s: cannot end it: %v\n", t.name, err)
		}
	}()
	m := &meter{world: w, system: s, add: t.add}
	for _, part := range []struct {
		name   string
		rounds int
		run    func(context.Context) error
	}{
		{"create", rounds, m.create},
		{"idle", 1, func(ctx context.Context) error { return errors.Join(m.idle(ctx, t), m.weigh(before, t)) }},
		{"update", rounds, m.update},
		{"failed update", rounds, m.failed},
		{"crash", 1, func(ctx context.Context) error { return m.crash(ctx, rounds) }},
		{"drain", 1, m.drained},
		{"leader stopped", rounds, m.stopped},
		{"host cut off", rounds, m.hostCut},
		{"leader cut off", rounds, m.leaderCut},
	} {
		if steps != nil && !slices.Contains(steps, part.name) {
			continue
		}
		for range part.rounds {
			if err := part.run(ctx); err != nil {
				fmt.Fprintf(os.Stderr, "bench: %s: skipping %s: %v\n", t.name, part.name, err)
				break
			}
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return nil
}

// fresh re-creates the service, so that its tasks are spread over all hosts.
func (m *meter) fresh(ctx context.Context) (time.Duration, error) {
	if err := m.remove(ctx); err != nil {
		return 0, err
	}
	if err := m.until(ctx, m.Hosts, "service removed", count(0)); err != nil {
		return 0, err
	}
	return m.deployed(ctx, image1)
}

// freshLeader calls fresh, and returns the leader.
func (m *meter) freshLeader(ctx context.Context) (int, error) {
	if _, err := m.fresh(ctx); err != nil {
		return 0, err
	}
	return m.leader(ctx)
}

// deployed deploys an image and returns how long it takes until all twelve
// containers have it.
func (m *meter) deployed(ctx context.Context, image string) (time.Duration, error) {
	deploy := func(ctx context.Context) error { return m.deploy(ctx, image) }
	return m.during(ctx, deploy, "twelve run "+image, twelveRun(image))
}

// during calls change and returns how long it takes until the containers are as
// expected. change may return earlier or later; its error ends the wait.
func (m *meter) during(
	ctx context.Context, change func(context.Context) error, what string, good func([]container) bool,
) (took time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	both, ctx := errgroup.WithContext(ctx)
	started := time.Now()
	both.Go(func() error { return change(ctx) })
	both.Go(func() error {
		err := m.until(ctx, m.Hosts, what, good)
		took = time.Since(started)
		return err
	})
	return took, both.Wait()
}

func (m *meter) create(ctx context.Context) error {
	took, err := m.fresh(ctx)
	if err == nil {
		m.add(create, took)
	}
	return err
}

func (m *meter) update(ctx context.Context) error {
	m.updates++
	took, err := m.deployed(ctx, []string{image1, image2}[m.updates%2])
	if err == nil {
		m.add(update, took)
	}
	return err
}

// failed updates to an image that fails at once, and waits until the update has been
// rolled back.
func (m *meter) failed(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	started := time.Now()
	if err := m.fail(ctx, imageBad); err != nil {
		return err
	}
	m.add(rolledBack, time.Since(started))
	return m.until(ctx, m.Hosts, "twelve run as before", count(twelve))
}

// restartDelayEnds is a little more than the 10 s that a container must have run for its restart not to be delayed.
const restartDelayEnds = 11 * time.Second

// crash kills one container after the other.
func (m *meter) crash(ctx context.Context, rounds int) error {
	if !wake.Sleep(ctx, restartDelayEnds) {
		return ctx.Err()
	}
	all, err := m.running(ctx, m.Hosts)
	if err != nil {
		return err
	}
	for _, victim := range all[:min(rounds, len(all))] {
		started := time.Now()
		if err := m.kill(ctx, victim); err != nil {
			return err
		}
		if err := m.until(ctx, m.Hosts, "replaced", isReplaced(victim)); err != nil {
			return err
		}
		m.add(crash, time.Since(started))
	}
	return nil
}

// drained drains a host that doesn't lead.
func (m *meter) drained(ctx context.Context) error {
	lead, err := m.freshLeader(ctx)
	if err != nil {
		return err
	}
	out := (lead + 1) % len(m.Hosts)
	change := func(ctx context.Context) error { return m.drain(ctx, m.Hosts[out]) }
	took, err := m.during(ctx, change, "twelve run elsewhere", func(all []container) bool {
		return len(all) == twelve && !slices.ContainsFunc(all, func(c container) bool { return c.on == m.Hosts[out] })
	})
	if err == nil {
		m.add(drain, took)
	}
	return errors.Join(err, m.activate(ctx, m.Hosts[out]))
}

// stopped stops the leader gracefully.
func (m *meter) stopped(ctx context.Context) error {
	s, ok := m.system.(stopper)
	if !ok {
		return nil
	}
	lead, err := m.leader(ctx)
	if err != nil {
		return err
	}
	started := time.Now()
	if err := s.stop(m.Hosts[lead], syscall.SIGTERM); err != nil {
		return err
	}
	err = m.accepted(ctx, m.but(lead))
	took := time.Since(started)
	if err == nil {
		m.add(stopped, took)
	}
	return errors.Join(err, s.start(ctx, m.Hosts[lead]), m.whole(ctx))
}

// hostCut cuts off a host that doesn't lead.
func (m *meter) hostCut(ctx context.Context) error {
	lead, err := m.freshLeader(ctx)
	if err != nil {
		return err
	}
	out := (lead + 1) % len(m.Hosts)
	return m.cut(ctx, out, func(started time.Time) error {
		if err := m.until(ctx, m.but(out), "twelve run elsewhere", count(twelve)); err != nil {
			return err
		}
		m.add(hostCut, time.Since(started))
		return nil
	})
}

// leaderCut cuts off the leader, on whose host tasks run.
func (m *meter) leaderCut(ctx context.Context) error {
	lead, err := m.freshLeader(ctx)
	if err != nil {
		return err
	}
	return m.cut(ctx, lead, func(started time.Time) error {
		if err := m.accepted(ctx, m.but(lead)); err != nil {
			return err
		}
		m.add(leaderWrite, time.Since(started))
		if err := m.until(ctx, m.but(lead), "twelve run elsewhere", count(twelve)); err != nil {
			return err
		}
		m.add(leaderTasks, time.Since(started))
		return nil
	})
}

// cut cuts a host off while do runs, then waits until the cluster is whole again and
// no task runs twice.
func (m *meter) cut(ctx context.Context, host int, do func(started time.Time) error) error {
	started := time.Now()
	if err := m.Hosts[host].Cut(); err != nil {
		return err
	}
	err := do(started)
	healed := time.Now()
	if err = errors.Join(err, m.Hosts[host].Heal(), m.whole(ctx)); err != nil {
		return err
	}
	if err := m.until(ctx, m.Hosts, "no duplicates", count(twelve)); err != nil {
		return err
	}
	m.add(back, time.Since(healed))
	return nil
}

// accepted attempts a write every 100 ms, through the hosts in turn, until one is
// accepted. It doesn't wait for attempts that hang.
func (m *meter) accepted(ctx context.Context, through []*testhosts.Host) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	done := make(chan struct{}, 1)
	var last error
	failed := make(chan error)
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for {
		m.writes++
		name, h := fmt.Sprintf("bench-%d-%d", os.Getpid(), m.writes), through[m.writes%len(through)]
		go func() {
			ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
			defer cancel()
			err := m.write(ctx, h, name)
			if err == nil {
				select {
				case done <- struct{}{}:
				default:
				}
				return
			}
			select {
			case failed <- err:
			case <-ctx.Done():
			}
		}()
	wait:
		for {
			select {
			case <-done:
				return nil
			case last = <-failed:
			case <-tick.C:
				break wait
			case <-ctx.Done():
				return fmt.Errorf("no write is accepted: %w; %v", ctx.Err(), last)
			}
		}
	}
}
