package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"text/tabwriter"
	"time"

	"orch/cmd/internal/testhosts"
	"orch/cmd/internal/testhosts/database"
	"orch/engine/api"
)

const (
	gigabyte = 1e9
	// The sizes of the database's big table, in MB. A fault doesn't need a long copy.
	moveMegabytes  = 1000
	faultMegabytes = 50
)

// figures are the lines of a table about volumes, images or scaling.
type figures [][4]string

func (f *figures) add(what, got, beside, goal string) {
	*f = append(*f, [4]string{what, got, beside, goal})
}

func (f figures) print(out io.Writer, title string) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, title+"\tORCH\tBESIDE\tGOAL")
	for _, l := range f {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", l[0], l[1], l[2], l[3])
	}
	return w.Flush()
}

// volumes measures the selected parts. Unlike a peer that fails, a move that fails is an error.
func volumes(ctx context.Context, c Config, rounds int) (f figures, err error) {
	if c.skips(ctx, database.Missing(), "volumes", "move", "memory", "faults") {
		return nil, nil
	}
	if c.has("volumes", "move", "memory") {
		fmt.Fprintln(os.Stderr, "bench: moves …")
		err = withDatabase(ctx, c.Orch, moveMegabytes, func(o *orch, db *database.Database) (err error) {
			if c.has("volumes", "move") {
				err = moves(ctx, o, db, rounds, &f)
			}
			if c.has("volumes", "memory") {
				err = errors.Join(err, copierMemory(ctx, o, db, &f))
			}
			return err
		})
	}
	if c.has("volumes", "faults") && ctx.Err() == nil {
		fmt.Fprintln(os.Stderr, "bench: faults …")
		err = errors.Join(err, withDatabase(ctx, c.Orch, faultMegabytes, func(_ *orch, db *database.Database) error {
			return faults(ctx, db, &f)
		}))
	}
	return f, err
}

// withDatabase runs do with a database under load, in a cluster of three new hosts.
func withDatabase(
	ctx context.Context, binary string, megabytes int, do func(*orch, *database.Database) error,
) (err error) {
	set, err := testhosts.Up(ctx, 3, testhosts.Options{Docker: true, SSH: true})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, set.Close()) }()
	return newWorld(set).withOrch(ctx, binary, func(o *orch) error {
		db, err := database.Start(ctx, set, o.binary, megabytes)
		if err != nil {
			return err
		}
		defer db.Close()
		return do(o, db)
	})
}

// faults kills each victim at each step of a move.
func faults(ctx context.Context, db *database.Database, f *figures) error {
	var last database.Aftermath
	var longest time.Duration
	var count, late, moved, stopped int
	defer func() {
		f.add("acknowledged rows lost", fmt.Sprint(last.Lost), fmt.Sprintf("%d acknowledged", last.Acknowledged), "0")
		f.add("tasks left stopped", fmt.Sprint(stopped),
			fmt.Sprintf("%d of %d faults, %d a step late; %d moves succeeded",
				count, len(database.Steps)*len(database.Victims), late, moved), "0")
		f.add("longest stop under a fault", short(longest), "a host is away for 6s, and then boots", "")
	}()
	for _, step := range database.Steps {
		for _, victim := range database.Victims {
			fault, started := database.Fault{Victim: victim, Step: step}, time.Now()
			after, err := db.Move(ctx, fault)
			if err != nil {
				return fmt.Errorf("%v: %w", fault, err)
			}
			count++
			if after.Stopped != nil {
				stopped++
				return fmt.Errorf("%v: %w", fault, after.Stopped)
			}
			last, longest = after, max(longest, after.Pause)
			if after.Step != step {
				late++
			}
			if after.Operation.Outcome == api.OutcomeSucceeded {
				moved++
			}
			fmt.Fprintf(os.Stderr, "bench:   %v: %d rows lost, no writes for %s of %s; the move %s %s\n", fault,
				after.Lost, short(after.Pause), short(time.Since(started)),
				after.Operation.Outcome, after.Operation.Reason)
		}
	}
	return nil
}

// moves measures the stop and the first copy of a move beside a restart and rsync, all under the same load.
func moves(ctx context.Context, o *orch, db *database.Database, rounds int, f *figures) error {
	var restarts, stops, firsts, rsyncs, synced []time.Duration
	var changed, sizes []uint64
	for range rounds {
		from, err := db.Place(ctx)
		if err != nil {
			return err
		}
		took, withSync, err := rsync(ctx, o, from)
		if err != nil {
			return err
		}
		// PostgreSQL writes its dirty pages when it stops, so both stops follow about the same number of writes.
		stop, err := pauseOf(ctx, db, "volume", "move", database.Volume, from.Others[0].Name)
		if err != nil {
			return err
		}
		to, err := db.Place(ctx)
		if err != nil {
			return err
		}
		passes := to.Operation.GetPasses()
		if len(passes) < 2 {
			return fmt.Errorf("the move has recorded %d passes", len(passes))
		}
		if err := db.AwaitWrites(ctx, 1000); err != nil {
			return err
		}
		restart, err := pauseOf(ctx, db, "service", "restart", database.Service)
		if err != nil {
			return err
		}
		first, last := passes[0], passes[len(passes)-1]
		restarts = append(restarts, restart)
		stops = append(stops, stop)
		changed = append(changed, last.Read)
		firsts, sizes = append(firsts, first.Took.AsDuration()), append(sizes, first.Size)
		rsyncs, synced = append(rsyncs, took), append(synced, withSync)
		fmt.Fprintf(os.Stderr, "bench:   stop %s with a last pass of %s, restart %s; first copy %s, rsync %s\n",
			short(stop), short(last.Took.AsDuration()), short(restart), short(first.Took.AsDuration()), short(took))
	}
	size, read := float64(median(sizes))/gigabyte, float64(median(changed))/gigabyte
	limit := median(restarts) + time.Duration((0.3+1.5*read)*float64(time.Second))
	f.add(fmt.Sprintf("stop during a move of %.2f GB", size), short(median(stops)),
		fmt.Sprintf("restart %s; %.2f GB of changed files", short(median(restarts)), read), "at most "+short(limit))
	f.add("first copy, synced", short(median(firsts)),
		fmt.Sprintf("rsync -a over SSH %s, synced %s", short(median(rsyncs)), short(median(synced))), "")
	f.add("its speed over rsync's", ratio(median(rsyncs), median(firsts)),
		ratio(median(synced), median(firsts))+" with both synced", "at least 0.8")
	acknowledged, lost, err := db.Lost(ctx)
	if err == nil {
		f.add("rows lost in these moves", fmt.Sprint(lost), fmt.Sprintf("%d acknowledged", acknowledged), "0")
	}
	return err
}

// pauseOf returns how long a command keeps the database from acknowledging writes.
func pauseOf(ctx context.Context, db *database.Database, args ...string) (time.Duration, error) {
	return db.Pause(ctx, func() error {
		_, err := db.Orch(ctx, args...)
		return err
	})
}

// rsync copies the volume to the host that it moves to next. Files of the running database may vanish meanwhile.
func rsync(ctx context.Context, o *orch, p database.Place) (took, withSync time.Duration, err error) {
	const copy, vanished = "/var/lib/docker/rsync", "24"
	to := p.Others[0]
	if _, err := testhosts.Output(to.Command(ctx, "sync", "-f", "/var/lib/docker")); err != nil {
		return 0, 0, err
	}
	ssh := fmt.Sprintf("ssh -i %s -o UserKnownHostsFile=%s", o.KeyFile(), o.KnownHosts())
	started := time.Now()
	_, err = testhosts.Output(p.Host.Command(ctx, "sh", "-c", `rsync -a -e "$1" "$2" "$3" || [ $? = `+vanished+` ]`,
		"sh", ssh, p.Dir+"/", to.Addr+":"+copy))
	if took = time.Since(started); err == nil {
		_, err = testhosts.Output(to.Command(ctx, "sync", "-f", copy))
	}
	if withSync = time.Since(started); err == nil {
		_, err = testhosts.Output(to.Command(ctx, "sh", "-c", "rm -r "+copy+" && sync -f /var/lib/docker"))
	}
	return took, withSync, err
}

func median[T time.Duration | uint64 | int64 | float64](all []T) T {
	return slices.Sorted(slices.Values(all))[len(all)/2]
}
