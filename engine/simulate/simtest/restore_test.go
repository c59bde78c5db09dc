package simtest_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
)

const month = 30 * 24 * time.Hour

// rareBackup returns a backup of which a test only sees the first one and those that it asks for; or nil for "".
func rareBackup(service, consistency string) *api.BackupSpec {
	if consistency == "" {
		return nil
	}
	return &api.BackupSpec{
		Target: "offsite", Every: simulate.Duration(month), Keep: &api.BackupKeep{Hourly: 24}, Service: service,
		Consistency: consistency, MaxPause: simulate.Duration(30 * time.Second), Timeout: simulate.Duration(time.Hour),
	}
}

// backedUp returns a trial in which two services on a share two volumes, and have written since their backups.
func backedUp(t *testing.T, consistency string) *trial {
	r := newTrial(t, simulate.New())
	r.check(r.AddTarget("offsite", month))
	s := &api.StackSpec{Name: stack}
	for _, mounts := range [][]string{{"data", "files"}, {"data"}} {
		svc := &api.ServiceSpec{
			Name: fmt.Sprint("s", len(s.Services)), Mode: api.ModeReplicated, Replicas: 1, AtMostOne: true,
			Task:   &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "v1"},
			Update: &api.RolloutPolicy{Order: "stop-first"},
		}
		for _, m := range mounts {
			mount(t, s, svc, m)
		}
		s.Services = append(s.Services, svc)
	}
	for _, v := range s.Volumes {
		v.Backup = rareBackup("s0", consistency)
	}
	_, err := r.Apply(s, "run")
	r.check(err)
	r.run(10*time.Minute, 0)
	r.Write()
	return r
}

// atEachEntry interrupts what begin starts after each of its entries in turn, with each fault. Then it ends the fault,
// and wants all tasks to run.
func atEachEntry(
	t *testing.T, faults map[string]func(*trial), begin func(*testing.T) *trial, check func(r *trial, fault string),
) {
	for name, fault := range faults {
		t.Run(name, func(t *testing.T) {
			for entries, paused := 1, true; paused; entries++ {
				r := begin(t)
				paused = r.run(20*time.Second, entries)
				r.Write()
				r.tell("fault after %d entries: %s", entries, name)
				fault(r)
				r.run(15*time.Minute, 0)
				r.checkServes()
				r.Write()
				r.heal()
				r.checkRunning()
				if open := r.State.View().OpenBackupRuns(); len(open) > 0 {
					r.check(fmt.Errorf("the %s of %s never ends", open[0].Kind, open[0].Subject))
				}
				check(r, name)
			}
		})
	}
}

// faultsOf returns faults of the leader, and of the host that does the work.
func faultsOf(host string) map[string]func(*trial) {
	return map[string]func(*trial){
		"leader":                func(r *trial) { r.check(r.KillLeader()); r.Now = r.Now.Add(3 * time.Second) },
		"long without a leader": func(r *trial) { r.check(r.KillLeader()); r.Now = r.Now.Add(2 * time.Hour) },
		"cancel":                func(r *trial) { _ = r.Cancel(volumeID("data")) }, // refused after the commit
		"agent":                 func(r *trial) { r.RestartAgent(host) },
		"host reboots":          func(r *trial) { r.Reboot(host) },
		"host dies":             func(r *trial) { r.Reboot(host); r.check(r.NodeDown(host)) },
	}
}

// current returns the row of "data" that tasks use, and what its copy really holds.
func (r *trial) current() (*api.Volume, []simulate.Write) {
	row := slices.DeleteFunc(r.State.View().Copies(volumeID("data")), (*api.Volume).InTrash)[0]
	copies := r.oracle.Named(row.NodeName, simtest.NameOnDisk(row))
	return row, copies[len(copies)-1].Writes
}

// checkRestored reports whether "data" was replaced, and then fails unless it has the backup and only newer writes.
// Otherwise the oracle has seen to it that nothing is lost.
func (r *trial) checkRestored() bool {
	row, writes := r.current()
	if row.Generation == 0 {
		if row.Operation.Outcome == api.OutcomeSucceeded {
			r.check(errors.New("it has succeeded without replacing the data"))
		}
		return false
	}
	saved, _ := r.ResticSnapshot(backup.Unexpired(r.State.View(), row.Id)[0].Id)
	isOld := func(w simulate.Write) bool { return strings.HasSuffix(w.By, "#1") }
	if n := len(saved); n == 0 || len(writes) <= n || !slices.Equal(writes[:n], saved) ||
		slices.ContainsFunc(writes[n:], isOld) {
		r.check(fmt.Errorf("the volume has %v, and the backup %v", writes, saved))
	}
	return true
}

func TestRestoreSurvivesAnyFault(t *testing.T) {
	atEachEntry(t, faultsOf("a"), func(t *testing.T) *trial {
		r := backedUp(t, api.ConsistencyLive)
		_, err := r.Restore(&api.RestoreVolumeRequest{Volume: volumeID("data")})
		r.check(err)
		return r
	}, func(r *trial, fault string) {
		if !r.checkRestored() && (fault == "leader" || fault == "agent") {
			r.check(errors.New("the restore has failed"))
		}
		r.expire()
		r.checkOneCopy(false)
	})
}

// The lost node is only cut off, so its tasks go on writing. Either they keep their data, or they never run again.
func TestRecoveryAndTheReturnOfItsNode(t *testing.T) {
	faults := faultsOf("b")
	faults["returns"] = func(r *trial) { r.check(r.NodeUp(&api.Node{Id: "a"})) }
	faults["joins again"] = func(r *trial) { r.check(r.NodeRemove("a")); r.check(r.NodeUp(&api.Node{Id: "a"})) }
	atEachEntry(t, faults, func(t *testing.T) *trial {
		r := backedUp(t, api.ConsistencyLive)
		r.check(r.NodeDown("a"))
		r.run(time.Minute, 0)
		_, err := r.Restore(&api.RestoreVolumeRequest{Volume: volumeID("data"), Node: "b", Recover: true})
		r.check(err)
		return r
	}, func(r *trial, fault string) {
		recovered := r.checkRestored()
		if !recovered && (fault == "leader" || fault == "agent") {
			r.check(errors.New("the recovery has failed"))
		}
		r.expire()
		for slot, n := range r.Running() {
			if n != 1 {
				r.check(fmt.Errorf("%s has %d tasks", slot, n))
			}
		}
		old := r.State.View().CopyOn(volumeID("data"), r.State.View().NodeNamed("a").Id)
		orphans := slices.DeleteFunc(r.State.View().Copies(volumeID("data")), func(row *api.Volume) bool {
			return !state.IsOrphaned(row) || row.Trash.Unseen || row.Missing
		})
		if recovered != (old == nil) || recovered != (len(orphans) == 1) {
			r.check(errors.New("the old data is neither in use nor orphaned"))
		}
	})
}

// A backup that counts has all that the tasks wrote until they had stopped.
func TestStopForBackupSurvivesAnyFault(t *testing.T) {
	atEachEntry(t, faultsOf("a"), func(t *testing.T) *trial {
		r := backedUp(t, api.ConsistencyStop)
		r.check(r.RunBackup(&api.RunBackupRequest{Subject: volumeID("data"), Kind: api.RunBackup}))
		return r
	}, func(r *trial, fault string) {
		row, writes := r.current()
		backups := backup.Unexpired(r.State.View(), row.Id)
		if fault == "leader" && backups[0].By == "" || row.Generation != 0 {
			r.check(errors.New("the backup has failed, or has made a generation"))
		}
		for _, b := range backups {
			saved, _ := r.ResticSnapshot(b.Id)
			continues := func(later simulate.Write) bool {
				return slices.ContainsFunc(saved, func(w simulate.Write) bool { return w.By == later.By })
			}
			if n := len(saved); n == 0 || !slices.Equal(writes[:n], saved) ||
				slices.ContainsFunc(writes[n:], continues) {
				r.check(fmt.Errorf("the volume has %v, and backup %s %v", writes, b.ShortID(), saved))
			}
		}
	})
}

func (c *chance) backUp() {
	c.row(isCurrent, func(row *api.Volume) {
		c.tell("backup %s", row.Id)
		c.try(c.RunBackup(&api.RunBackupRequest{Subject: row.Id, Kind: api.RunBackup}))
	})
}

func (c *chance) restore(recovers bool) {
	c.row(func(row *api.Volume) bool { return c.State.View().HasBackup(row.Id) }, func(row *api.Volume) {
		r := &api.RestoreVolumeRequest{
			Volume: row.Id, From: row.NodeName, Node: pick(c, "node", "", "", "a", "b"), Recover: recovers,
		}
		c.tell("restore %s from=%s node=%s recover=%t", r.Volume, r.From, r.Node, recovers)
		_, err := c.Restore(r)
		c.try(err)
	})
}

// Backups that stop tasks, restores and recoveries replace only what an operator has named, and leave no task stopped.
func TestRestoresKeepData(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := playRestores(t, simulate.New())
		c.resolve()
		c.checkRunningUnlessSplit()
	})
}

// playRestores deploys a random playbook with backups, and plays faults, backups, restores and recoveries.
func playRestores(t *rapid.T, w *simulate.World) *chance {
	restoring := events{"wipe": harmful["wipe"], "undelete": harmful["undelete"]}
	for i := range 4 {
		restoring[fmt.Sprint("backup", i)] = (*chance).backUp
		restoring[fmt.Sprint("restore", i)] = func(c *chance) { c.restore(false) }
		restoring[fmt.Sprint("recover", i)] = func(c *chance) { c.restore(true) }
	}
	c := &chance{trial: newTrial(t, w), draws: t}
	c.backups = pick(c, "consistency", api.ConsistencyStop, api.ConsistencyLive)
	c.check(c.AddTarget("offsite", month))
	c.Break("bad", "it broke", -1, -1)
	for c.playbook == nil {
		c.deploy(c.drawPlaybook())
	}
	c.run(5*time.Minute, 0)
	c.play(harmless, restoring)
	return c
}
