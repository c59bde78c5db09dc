// Package cluster measures Docker alone, Docker Swarm and orch in one run, on
// three hosts in namespaces of this machine. For all of them, Docker's list of
// containers decides what runs. It also measures how a database moves between the hosts,
// how images get there, how services scale, sleep and roll back, and how PostgreSQL fails over.
package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"orch/cmd/internal/testhosts"
)

const (
	// image1 and image2 have the same content, for updates.
	image1 = "orch-bench/server:1"
	image2 = "orch-bench/server:2"
	// imageBad exits at once with 1.
	imageBad = "orch-bench/server:bad"
	twelve   = 12
)

// Config selects the measurements.
type Config struct {
	Orch   string // the binary
	Rounds int    // of fast measurements; slow ones have one. Default 3
	// Only is a comma-separated list of "defaults", "bare", "swarm", "orch", "hang", "images", "volumes", which stands
	// for "move", "memory" and "faults", "scaling", which stands for "asleep", "wake", "cycles" and "step", "rollback",
	// "overload", and "postgres", which stands for "postgres-updates" and "postgres-faults".
	// Empty: all. With "starts" in it, Swarm and orch only create, update and replace containers. With "idle",
	// they only create containers and then idle. "idle" alone stands for "swarm,orch,idle".
	Only string
	// Megabytes is the size of the large image of the part "images"; its app's base has an eighth of it. Default 2000.
	Megabytes int
	// Cycles is how often services sleep and wake in the part "cycles", with 100 requests each time. Default 100.
	Cycles int
	// Replicas is the size of the service in the part "rollback". Default 12.
	Replicas int
	Out      io.Writer
}

// Run measures and prints a table. The systems run one after the other, each on new
// hosts, which are always removed. A system that fails is skipped and its error
// printed.
func Run(ctx context.Context, c Config) error {
	rounds := cmp.Or(max(c.Rounds, 0), 3)
	t := table{took: map[[2]string][]time.Duration{}, notes: map[[2]string]string{}}
	if c.Only == "idle" {
		c.Only = "swarm,orch,idle"
	}
	for _, s := range []struct {
		name string
		run  func(context.Context, *world) error
	}{
		{"swarm", func(ctx context.Context, w *world) error {
			return measure(ctx, w, &swarm{world: w}, rounds, c.steps(), t.of("swarm"))
		}},
		{"orch", func(ctx context.Context, w *world) error {
			o, err := newOrch(w, c.Orch)
			if err != nil {
				return err
			}
			return measure(ctx, w, o, rounds, c.steps(), t.of("orch"))
		}},
		{"hang", func(ctx context.Context, w *world) error { return hang(ctx, w, c.Orch, t.of("orch")) }},
	} {
		if !c.has(s.name) || ctx.Err() != nil {
			continue
		}
		fmt.Fprintf(os.Stderr, "bench: %s …\n", s.name)
		if err := onHosts(ctx, s.run); err != nil {
			fmt.Fprintf(os.Stderr, "bench: skipping %s: %v\n", s.name, err)
		}
	}
	raced, raceErr := defaults(ctx, c, rounds)
	starts, startErr := turns(ctx, c, rounds)
	f, err := volumes(ctx, c, rounds)
	pushes, pushErr := images(ctx, c, rounds)
	kept, backupErr := backups(ctx, c, rounds)
	scaled, scaleErr := scaling(ctx, c, rounds)
	undone, rollbackErr := rollbacks(ctx, c, rounds)
	overloaded, overloadErr := overloads(ctx, c, rounds)
	survived, postgresErr := failovers(ctx, c, rounds)
	err = errors.Join(raceErr, startErr, err, pushErr, backupErr, scaleErr, rollbackErr, overloadErr, postgresErr)
	isMeasured := len(t.took) > 0
	if isMeasured {
		err = errors.Join(err, t.print(c.Out))
	}
	for _, part := range []struct {
		title string
		figures
	}{
		{"UPDATES WITHOUT ANY OPTION", raced}, {"12 REPLICAS BESIDE DOCKER ALONE", starts},
		{"POSTGRESQL MOVES UNDER LOAD", f}, {"BACKUPS OF POSTGRESQL", kept},
		{"IMAGES FROM A LAPTOP TO 3 HOSTS", pushes}, {"AUTOSCALING AND SLEEP", scaled},
		{"ROLLBACK --NOW UNDER LOAD", undone}, {"AN OVERLOADED DOCKER", overloaded},
		{"POSTGRESQL ON THREE HOSTS", survived},
	} {
		if len(part.figures) > 0 {
			fmt.Fprintln(c.Out)
			isMeasured, err = true, errors.Join(err, part.print(c.Out, part.title))
		}
	}
	if !isMeasured {
		err = errors.Join(err, errors.New("nothing could be measured"))
	}
	return errors.Join(err, ctx.Err())
}

// has reports whether one of the parts is selected.
func (c Config) has(parts ...string) bool {
	return c.Only == "" || slices.ContainsFunc(strings.Split(c.Only, ","), func(s string) bool {
		return slices.Contains(parts, s)
	})
}

// steps returns the names of the steps that Swarm and orch are limited to, or nil if they take all.
func (c Config) steps() []string {
	if c.Only == "" {
		return nil
	}
	var steps []string
	if c.has("starts") {
		steps = append(steps, "create", "update", "crash")
	}
	if c.has("idle") {
		steps = append(steps, "create", "idle")
	}
	return steps
}

// skips reports whether a measurement is left out, because none of its parts is selected, or because this machine lacks
// test hosts or what missing names. The first part is the measurement's name.
func (c Config) skips(ctx context.Context, missing error, parts ...string) bool {
	if !c.has(parts...) || ctx.Err() != nil {
		return true
	}
	missing = errors.Join(testhosts.Missing(), missing)
	if missing != nil {
		fmt.Fprintf(os.Stderr, "bench: skipping %s: %v\n", parts[0], missing)
	}
	return missing != nil
}

// inCluster runs do with a cluster of three engines on new hosts that have the images.
func inCluster(ctx context.Context, binary string, do func(*orch) error) error {
	return onHosts(ctx, func(ctx context.Context, w *world) error { return w.withOrch(ctx, binary, do) })
}

// withOrch runs do with a new cluster of all hosts, and saves its logs.
func (w *world) withOrch(ctx context.Context, binary string, do func(*orch) error) error {
	o, err := newOrch(w, binary)
	if err != nil {
		return err
	}
	defer o.saveLogs(ctx)
	if err := o.form(ctx); err != nil {
		return err
	}
	return do(o)
}

// onHosts runs do on three new hosts that have the images.
func onHosts(ctx context.Context, do func(context.Context, *world) error) (err error) {
	set, err := testhosts.Up(ctx, 3, testhosts.Options{Docker: true})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, set.Close()) }()
	if err := set.Load(ctx, image1); err != nil {
		return err
	}
	for _, h := range set.Hosts {
		if _, err := h.RunDocker(ctx, "tag", image1, image2); err != nil {
			return err
		}
		id, err := h.RunDocker(ctx, "create", image1)
		if err != nil {
			return err
		}
		if _, err := h.RunDocker(ctx, "commit", "--change", "ENV PORT=none", id, imageBad); err != nil {
			return err
		}
		if _, err := h.RunDocker(ctx, "rm", id); err != nil {
			return err
		}
	}
	return do(ctx, newWorld(set))
}
