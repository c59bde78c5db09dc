package cluster

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"orch/internal/wake"
)

// starter is what orch and Docker alone can both do with twelve containers. Each call may return before its result.
type starter interface {
	create(ctx context.Context) error // with image1
	update(ctx context.Context) error // to image2
	replace(ctx context.Context, victim container) error
	remove(ctx context.Context) error // with the network
}

// turn is how long a starter took in one round.
type turn struct{ network, create, update, replace time.Duration }

// turns compares orch with Docker alone. They take turns on the same hosts, and the same observer times both, because
// the machine's speed varies by more than their difference.
func turns(ctx context.Context, c Config, rounds int) (f figures, err error) {
	if c.skips(ctx, nil, "bare") {
		return nil, nil
	}
	fmt.Fprintln(os.Stderr, "bench: bare …")
	var ours, theirs []turn
	err = inCluster(ctx, c.Orch, func(o *orch) error {
		m := &meter{world: o.world}
		for range rounds {
			alone, err := m.turnOfDocker(ctx)
			if err != nil {
				return fmt.Errorf("cannot time Docker alone: %w", err)
			}
			withOrch, err := m.takeTurn(ctx, orchStarter{o}, restartDelayEnds)
			if err != nil {
				return err
			}
			fmt.Fprintf(os.Stderr, "bench:   orch %s; Docker alone %s\n", withOrch, alone)
			ours = append(ours, withOrch)
			theirs = append(theirs, alone)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	f.addTurns("create, Docker on an existing network", ours, theirs, func(t turn) time.Duration { return t.create })
	f.addTurns("create, both with their network", ours, theirs, func(t turn) time.Duration {
		return t.network + t.create
	})
	f.addTurns(update, ours, theirs, func(t turn) time.Duration { return t.update })
	f.addTurns(crash, ours, theirs, func(t turn) time.Duration { return t.replace })
	return f, nil
}

func (t turn) String() string {
	return fmt.Sprintf("%s, %s, %s", short(t.network+t.create), short(t.update), short(t.replace))
}

// addTurns adds the median times of an operation, and the median and the range of its ratios in each round.
func (f *figures) addTurns(what string, ours, theirs []turn, timeOf func(turn) time.Duration) {
	var ourTimes, theirTimes []time.Duration
	var ratios []float64
	for i := range ours {
		ourTimes = append(ourTimes, timeOf(ours[i]))
		theirTimes = append(theirTimes, timeOf(theirs[i]))
		ratios = append(ratios, timeOf(ours[i]).Seconds()/timeOf(theirs[i]).Seconds())
	}
	beside := fmt.Sprintf("%.2f times Docker's %s (%.2f to %.2f)",
		median(ratios), short(median(theirTimes)), slices.Min(ratios), slices.Max(ratios))
	f.add(what, short(median(ourTimes)), beside, "at most 1.05 times")
}

// turnOfDocker times Docker alone. Its network is timed separately, while orch's is a part of its creation.
func (m *meter) turnOfDocker(ctx context.Context) (turn, error) {
	docker := bareStarter{m.world}
	started := time.Now()
	if err := docker.createNetwork(ctx); err != nil {
		return turn{}, err
	}
	network := time.Since(started)
	t, err := m.takeTurn(ctx, docker, cleanupFor)
	t.network = network
	return t, err
}

// killsPerTurn is how many containers are killed in a turn, of whose replacements the median counts.
const killsPerTurn = 3

// takeTurn creates, updates and replaces containers, and removes them. It pauses before it kills the first one.
func (m *meter) takeTurn(ctx context.Context, s starter, pause time.Duration) (t turn, err error) {
	if t.create, err = m.during(ctx, s.create, "twelve run "+image1, twelveRun(image1)); err != nil {
		return t, err
	}
	if t.update, err = m.during(ctx, s.update, "twelve run "+image2, twelveRun(image2)); err != nil {
		return t, err
	}
	wake.Sleep(ctx, pause)
	all, err := m.running(ctx, m.Hosts)
	if err != nil {
		return t, err
	}
	var replacements []time.Duration
	for _, victim := range all[:killsPerTurn] {
		replace := func(ctx context.Context) error { return s.replace(ctx, victim) }
		took, err := m.during(ctx, replace, "replaced", isReplaced(victim))
		if err != nil {
			return t, err
		}
		replacements = append(replacements, took)
	}
	t.replace = median(replacements)
	if err := s.remove(ctx); err != nil {
		return t, err
	}
	wake.Sleep(ctx, cleanupFor)
	return t, nil
}

// orchStarter is the starter that uses a cluster.
type orchStarter struct{ cluster *orch }

func (s orchStarter) create(ctx context.Context) error { return s.cluster.deploy(ctx, image1) }

func (s orchStarter) update(ctx context.Context) error { return s.cluster.deploy(ctx, image2) }

func (s orchStarter) replace(ctx context.Context, victim container) error {
	return s.cluster.kill(ctx, victim)
}

// remove waits until the nodes have removed the network, which they do after the command has returned.
func (s orchStarter) remove(ctx context.Context) error {
	if err := s.cluster.remove(ctx); err != nil {
		return err
	}
	type network struct{ Name string }
	isOfStack := func(n network) bool { return strings.HasPrefix(n.Name, "orch_bench_") }
	return poll(ctx, time.Minute, 100*time.Millisecond, func(ctx context.Context) (bool, error) {
		for _, h := range s.cluster.Hosts {
			var all []network
			err := s.cluster.ask(ctx, h, http.MethodGet, "/networks", nil, &all)
			if err != nil || slices.ContainsFunc(all, isOfStack) {
				return false, err
			}
		}
		return true, nil
	})
}
