package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"orch/cmd/internal/testhosts"
	"orch/internal/wake"
)

// postgresFault is something that happens to the host of the "primary", a "standby" or orch's "leader".
type postgresFault struct{ what, where string }

// postgresFaults make up one round. Except for "crash" and "cut", what is the name of the processes that hang.
var postgresFaults = []postgresFault{
	{"crash", "primary"}, {"cut", "standby"}, {"postgres", "primary"}, {"crash", "leader"}, {"patroni", "primary"},
	{"crash", "standby"}, {"cut", "primary"}, {"postgres", "standby"}, {"cut", "leader"}, {"etcd", "primary"},
}

const (
	// faultFor is the least time that a fault lasts. It also lasts until the other hosts' writers commit again.
	faultFor = 12 * time.Second
	// noticeAfter is how long nothing must have committed before doctor has to know.
	noticeAfter = 5 * time.Second
)

// faults causes each fault in each round, and waits for the recovery in between.
func (p *patroni) faults(ctx context.Context, rounds int, f *figures) error {
	var hostLost, others time.Duration
	count := 0
	defer func() {
		f.add("the primary's host is lost: longest gap between commits", short(hostLost),
			fmt.Sprintf("Patroni's ttl is %s", patroniTTL), (patroniTTL + 10*time.Second).String())
		f.add("other faults: longest gap between commits", short(others), fmt.Sprintf("%d faults in all", count), "")
	}()
	if err := p.settle(ctx); err != nil {
		return err
	}
	for range rounds {
		for _, fault := range postgresFaults {
			h, isPrimary, err := p.victim(ctx, fault.where, count)
			if err != nil {
				return err
			}
			began := time.Now()
			gap, err := p.suffer(ctx, fault.what, h)
			if err != nil {
				return fmt.Errorf("%v on %s: %w", fault, h.Name, err)
			}
			count++
			if isPrimary && (fault.what == "crash" || fault.what == "cut") {
				hostLost = max(hostLost, gap)
			} else {
				others = max(others, gap)
			}
			fmt.Fprintf(os.Stderr, "bench:   %v on %s (primary: %t): no commits for %s of %s; so far %d rows lost, "+
				"and doctor missed %d\n",
				fault, h.Name, isPrimary, short(gap), short(time.Since(began)), p.lost, p.missed)
		}
	}
	return nil
}

// victim returns the host that a fault hits, and whether it has the primary. Standbys take turns by n.
func (p *patroni) victim(ctx context.Context, where string, n int) (h *testhosts.Host, isPrimary bool, err error) {
	tasks, err := p.tasks(ctx)
	if err != nil {
		return nil, false, err
	}
	primary := -1
	for _, t := range tasks {
		if slices.Contains(t.Status.GetRoles(), "primary") {
			primary = slices.IndexFunc(p.Hosts, func(h *testhosts.Host) bool { return h.Name == t.NodeId })
		}
	}
	i := primary
	switch {
	case primary < 0:
		return nil, false, errors.New("no task is the primary")
	case where == "standby":
		i = (primary + 1 + n/3%2) % len(p.Hosts)
	case where == "leader":
		i, err = p.leader(ctx)
	}
	return p.Hosts[i], i == primary, err
}

// suffer causes a fault, ends it, and waits for the recovery. It returns the longest gap between the commits of a
// writer, except for one whose host was away.
func (p *patroni) suffer(ctx context.Context, what string, h *testhosts.Host) (time.Duration, error) {
	var end func() error
	var err error
	began, away := time.Now(), h
	switch what {
	case "crash":
		err, end = h.Crash(), func() error { return p.boot(ctx, h) }
	case "cut":
		err, end = h.Cut(), h.Heal
	default:
		end, err = p.hang(ctx, h, what)
		away = nil
	}
	if err != nil {
		return 0, err
	}
	stop := p.askDoctor(ctx, p.beside(h))
	err = p.acks.await(ctx, began.Add(faultFor), away)
	if err = errors.Join(err, end()); err == nil {
		err = p.settle(ctx)
	}
	stop()
	return p.acks.longestGap(began, away), err
}

// hang stops the processes with a name in the containers of a host, and returns the function that continues them.
func (p *patroni) hang(ctx context.Context, h *testhosts.Host, name string) (func() error, error) {
	out, err := testhosts.Output(h.Command(ctx, "pgrep", "-x", name))
	if err != nil {
		return nil, err
	}
	signal := func(signal string) {
		// Some may have ended: a session by itself, or a hung task because orch has replaced it.
		_, _ = testhosts.Output(h.Command(ctx, "kill", append([]string{signal}, strings.Fields(out)...)...))
	}
	signal("-STOP")
	return func() error {
		signal("-CONT")
		return nil
	}, nil
}

// askDoctor runs doctor on a host whenever nothing has committed for noticeAfter, until stop is called. A run only
// counts if nothing commits before it ends.
func (p *patroni) askDoctor(ctx context.Context, h *testhosts.Host) (stop func()) {
	return inBackground(ctx, func(ctx context.Context) {
		for wake.Sleep(ctx, time.Second) {
			_, before := p.acks.last(nil)
			if time.Since(before) < noticeAfter {
				continue
			}
			_, err := p.run(ctx, h, "", "doctor")
			// The writers may need a moment to reconnect to a primary that is back.
			wake.Sleep(ctx, time.Second)
			if _, after := p.acks.last(nil); after.Equal(before) && ctx.Err() == nil {
				p.asked++
				if err == nil {
					p.missed++
				}
			}
		}
	})
}
