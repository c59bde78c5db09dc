package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"orch/cmd/internal/testhosts"
	"orch/cmd/internal/testhosts/database"
	"orch/engine/api"
)

// backups measures the selected parts.
func backups(ctx context.Context, c Config, rounds int) (f figures, err error) {
	_, noRestic := exec.LookPath("restic")
	if c.skips(ctx, errors.Join(database.Missing(), noRestic), "backups", "backup-speed", "backup-faults") {
		return nil, nil
	}
	for _, megabytes := range []int{moveMegabytes / 10, moveMegabytes} {
		if c.has("backups", "backup-speed") && ctx.Err() == nil {
			fmt.Fprintf(os.Stderr, "bench: backups of %d MB …\n", megabytes)
			err = errors.Join(err, withDatabase(ctx, c.Orch, megabytes, func(_ *orch, db *database.Database) error {
				return backupSpeed(ctx, db, rounds, &f)
			}))
		}
	}
	if c.has("backups", "backup-faults") && ctx.Err() == nil {
		fmt.Fprintln(os.Stderr, "bench: faults during backups …")
		err = errors.Join(err, withDatabase(ctx, c.Orch, faultMegabytes/5, func(_ *orch, db *database.Database) error {
			dir, err := db.AddTarget(ctx, "near", nil)
			if err == nil {
				err = backupFaults(ctx, db, &f)
			}
			if err == nil {
				err = backupFailures(ctx, db, dir, &f)
			}
			return err
		}))
	}
	return f, err
}

// backupSpeed measures the pause under load. Then it stops the load, and measures orch beside restic alone.
func backupSpeed(ctx context.Context, db *database.Database, rounds int, f *figures) error {
	p, err := db.Place(ctx)
	if err != nil {
		return err
	}
	dir, err := db.AddTarget(ctx, "pause", nil)
	if err == nil {
		err = db.Declare(ctx, `"pause"`)
	}
	if err == nil {
		err = backupPause(ctx, db, p, rounds, f)
	}
	db.Close()
	if err == nil {
		_, err = db.Query(ctx, "CHECKPOINT")
	}
	if err != nil {
		return err
	}
	took := map[string][]time.Duration{}
	for round := range rounds {
		alone := resticAlone{p, filepath.Join(filepath.Dir(dir), fmt.Sprint("alone", round))}
		if err := errors.Join(alone.measure(ctx, took), throughOrch(ctx, db, round, took)); err != nil {
			return err
		}
	}
	for _, row := range [][3]string{
		{"first backup, live", "first live", "first"}, {"first backup, pause", "first pause", "first"},
		{"next backup, pause", "next pause", "next"}, {"restore", "restored", "restore"},
	} {
		own, alone := median(took[row[1]]), median(took[row[2]])
		f.add("  "+row[0], short(own), fmt.Sprintf("restic %s; ratio %s", short(alone), ratio(own, alone)),
			"at most 1.1")
	}
	return nil
}

// backupPause measures how long backups freeze the database, as orch and as a client see it.
func backupPause(ctx context.Context, db *database.Database, p database.Place, rounds int, f *figures) error {
	var frozen, noticed []time.Duration
	var changed []uint64
	var last *api.Backup
	for range rounds {
		gap, err := pauseOf(ctx, db, "backup", "run", database.Volume)
		if err != nil {
			return err
		}
		status, err := db.AwaitRuns(ctx)
		if err != nil {
			return err
		}
		last = status.Last
		frozen, noticed = append(frozen, last.Paused.AsDuration()), append(noticed, gap)
		changed = append(changed, changedSince(p.Host.Path(p.Dir), time.Now().Add(-time.Second)))
	}
	read := float64(median(changed)) / gigabyte
	f.add(fmt.Sprintf("pause for a backup of %.2f GB", float64(last.Size)/gigabyte), short(median(frozen)),
		fmt.Sprintf("no write for %s; %.2f GB of changed files", short(median(noticed)), read),
		"at most "+short(time.Duration((0.3+1.5*read)*float64(time.Second))))
	return nil
}

// changedSince returns the size of the files below a folder that were written after a time.
func changedSince(dir string, since time.Time) (bytes uint64) {
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error { // files may vanish meanwhile
		if info, err := os.Lstat(path); err == nil && info.Mode().IsRegular() && info.ModTime().After(since) {
			bytes += uint64(info.Size())
		}
		return nil
	})
	return bytes
}

// throughOrch backs the volume up to new targets and restores it. It adds how long each run took, from the entry of the
// log that starts it to the one that ends it.
func throughOrch(ctx context.Context, db *database.Database, round int, took map[string][]time.Duration) error {
	record := func(name, kind string) error {
		run, err := db.LastRun(ctx, kind)
		if err != nil || run.Outcome != api.OutcomeSucceeded {
			return errors.Join(err, fmt.Errorf("%s: %s", name, run.GetReason()))
		}
		took[name] = append(took[name], run.EndedAt.AsTime().Sub(run.CreatedAt.AsTime()))
		return nil
	}
	for _, consistency := range []string{api.ConsistencyLive, api.ConsistencyPause} {
		target := fmt.Sprint(consistency, round)
		_, err := db.AddTarget(ctx, target, nil)
		if err == nil {
			_, err = db.AwaitRuns(ctx)
		}
		if err == nil { // which takes the first backup
			err = db.Declare(ctx, fmt.Sprintf("%q, consistency = %q", target, consistency))
		}
		if err = errors.Join(err, record("first "+consistency, api.RunBackup)); err != nil {
			return err
		}
	}
	_, err := db.Orch(ctx, "backup", "run", database.Volume)
	if err = errors.Join(err, record("next pause", api.RunBackup)); err != nil {
		return err
	}
	_, err = db.Orch(ctx, "volume", "restore", database.Volume, "--as", fmt.Sprint("db/copy", round), "--yes")
	return errors.Join(err, record("restored", api.RunRestore))
}

// resticAlone runs restic on the volume, with a repository and a cache of its own.
type resticAlone struct {
	database.Place
	dir string
}

// measure adds how long a first backup takes with the creation of its repository, the next one, and a synced restore.
func (r resticAlone) measure(ctx context.Context, took map[string][]time.Duration) error {
	const restored = "/var/lib/docker/restored"
	for _, step := range [][2]string{
		{"", "sync"}, {"first", "restic init && restic backup ."}, {"next", "restic backup ."},
		{"restore", "restic restore latest --target " + restored + " && sync -f " + restored},
		{"", "rm -r " + restored + " && sync"},
	} {
		cmd := r.Host.Command(ctx, "sh", "-c", `cd "$1" && `+step[1], "sh", r.Dir)
		cmd.Env = append(cmd.Env,
			"RESTIC_REPOSITORY="+r.dir, "RESTIC_CACHE_DIR="+r.dir+".cache", "RESTIC_PASSWORD=bench")
		started := time.Now()
		if _, err := testhosts.Output(cmd); err != nil {
			return err
		}
		took[step[0]] = append(took[step[0]], time.Since(started))
	}
	return nil
}
