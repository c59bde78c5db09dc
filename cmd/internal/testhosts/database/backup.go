package database

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"orch/cmd/internal/testhosts"
	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/internal/wake"
)

// Frozen is the moment in a backup with a pause at which the database is frozen.
const Frozen = "frozen"

var (
	// BackupVictims are those that take part in a backup or a restore.
	BackupVictims = []Victim{SourceAgent, Leader, SourceHost}
	// BackupSteps are the moments of a backup, in their order, by its consistency.
	BackupSteps = map[string][]string{
		api.ConsistencyPause: {api.BackupCopy, Frozen, api.BackupUpload},
		api.ConsistencyStop:  {api.BackupCopy, api.BackupStop, api.BackupLastPass, api.BackupUpload},
	}
	// RestoreSteps are those of a restore, in their order.
	RestoreSteps = volumeop.Kinds[api.OperationRestore].Steps
)

// AddTarget adds a backup target in a new folder that all hosts share, and returns the folder. With a host, the target
// is reached through that one's sshd.
func (d *Database) AddTarget(ctx context.Context, name string, through *testhosts.Host) (dir string, err error) {
	dir = filepath.Join(d.set.Dir, name)
	args := []string{dir}
	if through != nil {
		args = []string{
			"sftp:root@" + through.Addr + ":" + dir, "--ssh-key", d.set.KeyFile(), "--known-hosts", d.set.KnownHosts(),
		}
	}
	if err = os.Mkdir(dir, 0o700); err == nil {
		_, err = d.Orch(ctx, append([]string{"backup", "target", "add", "--save-key", dir + ".key", name}, args...)...)
	}
	return dir, err
}

// Declare deploys the database with a backup, and waits until no run is left. arguments are those of backup(), where
// `check` is a job that verifies it.
func (d *Database) Declare(ctx context.Context, arguments string) error {
	text := `load("@orch//database.star", "postgres_check")
check = postgres_check("` + image + `", "SELECT count(*) FROM filler", user = "70:70")
` + strings.Replace(playbook, `volume("data",`, `volume("data", backup = backup(`+arguments+`),`, 1)
	path := filepath.Join(d.set.Dir, "db.star")
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		return err
	}
	if _, err := d.Orch(ctx, "run", path); err != nil {
		return err
	}
	_, err := d.AwaitRuns(ctx)
	return err
}

// AwaitRuns waits until no run of any subject is due or in progress, and returns the status of the volume's backups.
func (d *Database) AwaitRuns(ctx context.Context) (status *api.BackupStatus, err error) {
	err = await(ctx, "all runs have ended", func() error {
		list, err := d.set.Hosts[0].Client().ListBackups(ctx, connect.NewRequest(&api.ListBackupsRequest{}))
		if err != nil {
			return err
		}
		status = nil
		for _, s := range list.Msg.Statuses {
			if slices.ContainsFunc(s.Runs, (*api.BackupRun).Open) || len(s.Runs) == 0 && s.State == api.BackupPending {
				return fmt.Errorf("the status of %s is %v", s.Subject, s)
			}
			if s.Subject == Volume && s.Spec != nil {
				status = s
			}
		}
		if status == nil {
			return errors.New("the volume has no backups")
		}
		return nil
	})
	return status, err
}

// LastRun returns the newest run of a kind, once it has ended.
func (d *Database) LastRun(ctx context.Context, kind string) (*api.BackupRun, error) {
	status, err := d.AwaitRuns(ctx)
	for _, run := range status.GetRuns() {
		if run.Kind == kind {
			return run, err
		}
	}
	return nil, errors.Join(err, fmt.Errorf("no run has the kind %s", kind))
}

// BackUp takes a backup under a fault, brings the victim back, and waits until all has settled. consistency is the one
// that is declared.
func (d *Database) BackUp(
	ctx context.Context, consistency string, f Fault,
) (a Aftermath, run *api.BackupRun, err error) {
	err = d.strike(ctx, f.Victim, func(leader, source, _ *testhosts.Host) (err error) {
		a.Step, err = backUpUntil(ctx, leader, source, consistency, f.Step)
		return err
	})
	if err == nil {
		run, err = d.LastRun(ctx, api.RunBackup)
	}
	if err == nil {
		err = d.survey(ctx, &a)
	}
	return a, run, err
}

// backUpUntil starts a backup, and returns when it has reached a step or passed it.
func backUpUntil(ctx context.Context, leader, source *testhosts.Host, consistency, step string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	since := time.Now()
	request := &api.RunBackupRequest{Subject: Volume, Kind: api.RunBackup}
	started, err := leader.Client().RunBackup(ctx, connect.NewRequest(request))
	switch {
	case err != nil:
		return "", fmt.Errorf("cannot start the backup: %w", err)
	case step == api.BackupCopy:
		return step, nil
	case step == Frozen:
		return step, awaitFreeze(ctx, source, since)
	case step == api.BackupUpload:
		return step, awaitUpload(ctx, source)
	}
	steps := BackupSteps[consistency]
	stream, err := leader.Client().WatchBackupRun(ctx,
		connect.NewRequest(&api.WatchBackupRunRequest{Subject: Volume, Run: started.Msg.Runs[0].Id}))
	if err != nil {
		return "", err
	}
	for stream.Receive() {
		if run := stream.Msg().Run; slices.Index(steps, run.Step) >= slices.Index(steps, step) {
			return run.Step, nil
		} else if !run.Open() {
			return "", fmt.Errorf("the backup %s without a fault, at %s: %s", run.Outcome, run.Step, run.Reason)
		}
	}
	return "", errors.Join(errors.New("cannot follow the backup"), stream.Err())
}

// awaitFreeze returns as soon as a host's Docker has paused a container.
func awaitFreeze(ctx context.Context, h *testhosts.Host, since time.Time) error {
	events := h.DockerCommand(ctx, "events", "--filter", "event=pause", "--since", since.Format(time.RFC3339Nano))
	out, err := events.StdoutPipe()
	if err == nil {
		err = events.Start()
	}
	if err != nil {
		return err
	}
	_, err = bufio.NewReader(out).ReadString('\n')
	go func() { _ = events.Wait() }() // ends with ctx
	return err
}

// awaitUpload returns as soon as restic runs on a host.
func awaitUpload(ctx context.Context, h *testhosts.Host) error {
	for wake.Sleep(ctx, 20*time.Millisecond) {
		if found, err := h.Processes("restic"); err != nil || len(found) > 0 {
			return err
		}
	}
	return errors.New("restic was not seen")
}

// Restore takes a backup, restores it under a fault, brings the victim back, and waits until all has settled. Only the
// rows from before the backup count: later ones may be gone.
func (d *Database) Restore(ctx context.Context, f Fault) (a Aftermath, err error) {
	err = d.Rewind(ctx, func() error {
		err := d.strike(ctx, f.Victim, func(leader, _, _ *testhosts.Host) error {
			ctx, cancel := context.WithTimeout(ctx, patience)
			defer cancel()
			r, err := leader.Client().RestoreVolume(ctx, connect.NewRequest(&api.RestoreVolumeRequest{Volume: Volume}))
			if err == nil {
				a.Step, err = awaitStep(ctx, leader, r.Msg.Move.Operation, RestoreSteps, f.Step)
			}
			return err
		})
		if err == nil {
			_, a.Stopped = d.awaitSettled(ctx)
		}
		return err
	})
	if err != nil || a.Stopped != nil {
		return a, err
	}
	return a, d.survey(ctx, &a)
}

// Rewind takes a backup, and calls restore. The rows that are acknowledged meanwhile don't count for Lost.
func (d *Database) Rewind(ctx context.Context, restore func() error) error {
	kept, _ := d.load.acknowledged()
	defer d.load.forgetAfter(len(kept))
	if _, err := d.Orch(ctx, "backup", "run", Volume); err != nil {
		return err
	}
	return restore()
}
