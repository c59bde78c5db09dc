package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"orch/cmd/internal/testhosts"
	"orch/cmd/internal/testhosts/database"
	"orch/engine/api"
)

// backupFaults kills each victim at each step of a backup with a pause, of one with a stop, and of a restore.
func backupFaults(ctx context.Context, db *database.Database, f *figures) error {
	var last database.Aftermath
	var count, late, stopped int
	defer func() {
		f.add("tasks left stopped or frozen", fmt.Sprint(stopped),
			fmt.Sprintf("%d faults, %d a step late", count, late), "0")
		f.add("rows lost", fmt.Sprint(last.Lost), fmt.Sprintf("%d acknowledged", last.Acknowledged), "0")
	}()
	each := func(what string, steps []string, try func(database.Fault) (database.Aftermath, string, error)) error {
		for _, step := range steps {
			for _, victim := range database.BackupVictims {
				fault := database.Fault{Victim: victim, Step: step}
				after, outcome, err := try(fault)
				count++
				if after.Stopped != nil {
					stopped++
				}
				if err = errors.Join(err, after.Stopped); err != nil {
					return fmt.Errorf("%s, %v: %w", what, fault, err)
				}
				last = after
				if after.Step != step {
					late++
				}
				fmt.Fprintf(os.Stderr, "bench:   %s, %v: %d rows lost, no writes for %s; it %s\n", what, fault,
					after.Lost, short(after.Pause), outcome)
			}
		}
		return nil
	}
	for _, way := range []string{api.ConsistencyStop, api.ConsistencyPause} {
		if err := db.Declare(ctx, fmt.Sprintf(`"near", consistency = %q`, way)); err != nil {
			return err
		}
		err := each(way, database.BackupSteps[way], func(f database.Fault) (database.Aftermath, string, error) {
			after, run, err := db.BackUp(ctx, way, f)
			return after, run.GetOutcome() + " " + run.GetReason(), err
		})
		if err != nil {
			return err
		}
	}
	return each("restore", database.RestoreSteps, func(f database.Fault) (database.Aftermath, string, error) {
		after, err := db.Restore(ctx, f)
		return after, after.Operation.GetOutcome() + " " + after.Operation.GetReason(), err
	})
}

// backupFailures makes backups fail, and counts those that the command, the list or the status shows as a success. dir
// is the folder of the target.
func backupFailures(ctx context.Context, db *database.Database, dir string, f *figures) error {
	p, err := db.Place(ctx)
	if err != nil {
		return err
	}
	repository := filepath.Join(dir, api.RepositoryPath(database.Volume))
	onHost := func(script string) error {
		_, err := testhosts.Output(p.Host.Command(ctx, "sh", "-ec", script, "sh", dir, repository))
		return err
	}
	cases := []struct{ name, backup, harm, repair string }{
		{"target down", "", `mv "$1" "$1.away"`, `mv "$1.away" "$1"`},
		{"target full", "", `mount -t tmpfs -o size=4k tmpfs "$2/data"`, `umount "$2/data"`},
		{"wrong password", "", `mount --bind "$1/cluster/keys" "$2/keys"`, `umount "$2/keys"`},
		{"dump cut short", `, consistency = dump(["sh", "-c", "echo half; kill -9 $$"], restore = ["true"])`, ":", ":"},
	}
	hidden := 0
	for _, c := range cases {
		if err := db.Declare(ctx, `"near"`+c.backup); err != nil {
			return err
		}
		before, err := db.AwaitRuns(ctx)
		if err = errors.Join(err, onHost(c.harm)); err != nil {
			return err
		}
		_, failure := db.Orch(ctx, "backup", "run", database.Volume)
		after, err := db.AwaitRuns(ctx)
		if err = errors.Join(err, onHost(c.repair)); err != nil {
			return err
		}
		if failure == nil || after.Last.GetId() != before.Last.GetId() || after.State == api.BackupOK {
			hidden++
		}
		fmt.Fprintf(os.Stderr, "bench:   %s: %s: %s\n", c.name, after.State, after.Problem)
	}
	f.add("failures shown as success", fmt.Sprint(hidden), fmt.Sprintf("%d kinds of failure", len(cases)), "0")
	return nil
}
