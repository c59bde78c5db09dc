package simtest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume"
)

// rollBackData does what `orch stack rollback --data` does, and returns the spec that the stack goes back to.
func rollBackData(w *simulate.World, release uint64) (*api.StackSpec, error) {
	b := draft.Builder{View: w.State.View}
	d, err := b.RollbackWithData(context.Background(), stack, release, "ann", w.Now)
	if err != nil {
		return nil, err
	}
	_, err = w.Propose(d.Command("ann"))
	return d.Release.Spec, err
}

// snapshotStack returns a stack whose service web has an image, and takes a snapshot for its rollouts.
func snapshotStack(shape, image string) *api.StackSpec {
	data := []*api.Mount{{Type: api.MountVolume, Source: "data", Target: "/data"}}
	service := func(name, image string, mounts []*api.Mount) *api.ServiceSpec {
		return &api.ServiceSpec{
			Name: name, Mode: api.ModeReplicated, Replicas: 1,
			Task: &api.TaskSpec{
				Runtime: api.RuntimeDocker, Image: image, Mounts: mounts, Health: &api.HealthCheck{Type: api.HealthTCP},
			},
			Update: &api.RolloutPolicy{Order: api.OrderStopFirst, Monitor: simulate.Duration(10 * time.Second)},
		}
	}
	web, migrate := service("web", image, data), service("migrate", "for-"+image, data)
	migrate.Mode, migrate.Job = api.ModeJob, &api.JobPolicy{Completions: 1, Parallelism: 1}
	web.Update.Snapshot = []string{"data"}
	s := &api.StackSpec{Name: stack, Services: []*api.ServiceSpec{web}, Volumes: []*api.VolumeSpec{{Name: "data"}}}
	switch shape {
	case "replicas":
		web.Replicas = 2
	case "job": // it is the only writer
		web.Task.Mounts = []*api.Mount{{Type: api.MountVolume, Source: "data", Target: "/data", ReadOnly: true}}
		web.DependsOn = []*api.Dependency{{Service: "migrate", Condition: api.ConditionDone}}
		s.Services = append(s.Services, migrate)
	case "database":
		web.Task.Mounts, migrate.Task.Mounts = nil, nil
		web.Update.Before, migrate.Job.OnDemand = []string{"migrate"}, true
		s.Services = append(s.Services, migrate, service("db", "db", data))
	}
	return s
}

func newSnapshotTrial(t *testing.T, shape, image string) *trial {
	r := newTrial(t, simtest.New())
	r.Break("bad", "it broke", -1, -1)
	r.Break("late", "it broke", 5*time.Second, -1)
	for _, image := range []string{"v1", image} {
		r.run(time.Minute, 0)
		_, err := r.Apply(snapshotStack(shape, image), "run")
		r.check(err)
	}
	return r
}

// TestSnapshotsSurviveAnyFault interrupts a release with a snapshot after each of its entries in turn. The oracle sees
// to it that no served write is dropped, and another leader has to come to the same end.
func TestSnapshotsSurviveAnyFault(t *testing.T) {
	holder := func(r *trial) string { return r.State.View().VolumesOf(stack)[0].NodeName }
	faults := map[string]func(r *trial, shape string){
		"leader": func(r *trial, _ string) { r.check(r.KillLeader()) },
		"reboot": func(r *trial, _ string) { r.Reboot(holder(r)) },
		"partition": func(r *trial, _ string) {
			r.check(r.NodeDown(holder(r)))
			r.Write()
			r.run(2*time.Minute, 0)
		},
		"abort": func(r *trial, _ string) { r.try(r.Signal(stack+"/web", api.SignalAbort)) },
		"release": func(r *trial, shape string) {
			s := snapshotStack(shape, "bad")
			s.Services[0].Task.Env = map[string]string{"AGAIN": "1"}
			_, err := r.Apply(s, "run")
			r.check(err)
		},
	}
	for _, c := range []struct{ shape, image, want string }{
		{"alone", "v2", "succeeded"},
		{"alone", "bad", "went back to its snapshot"},
		{"alone", "late", "was not taken back"},
		{"replicas", "bad", "went back to its snapshot"},
		{"job", "bad", "went back to its snapshot"},
		{"database", "bad", "was not taken back"},
	} {
		for name, fault := range faults {
			t.Run(c.shape+" "+c.image+" "+name, func(t *testing.T) {
				for at := 1; ; at++ {
					r := newSnapshotTrial(t, c.shape, c.image)
					if !r.run(10*time.Minute, at) {
						return
					}
					r.tell("%s", name)
					fault(r, c.shape)
					r.run(10*time.Minute, 0)
					r.heal()
					r.checkRunning()
					v := r.State.View()
					if slices.ContainsFunc(v.Volumes(), state.IsIncomplete) || len(v.OpenBackupRuns()) > 0 {
						r.check(errors.New("a snapshot never ends"))
					}
					rel := v.Release(stack, v.Stack(stack).Release)
					got := rel.Outcome + phrase.Reason(rel)
					hangs := got == "" && !state.Halted(v.Rollout(v.Service(stack+"/web").RolloutId))
					if hangs || name == "leader" && !strings.Contains(got, c.want) {
						r.check(fmt.Errorf("the release came to %q, want %q", got, c.want))
					}
				}
			})
		}
	}
}

// TestNoVersionRunsOnTheOthersData changes the leader after each entry of a rollback with data in turn.
func TestNoVersionRunsOnTheOthersData(t *testing.T) {
	for _, shape := range []string{"alone", "replicas", "database"} {
		for at, paused := 1, true; paused; at++ {
			r := newSnapshotTrial(t, shape, "v2")
			r.run(5*time.Minute, 0)
			r.ask(func() error { _, err := rollBackData(r.World, 0); return err })
			r.Committed = func(v state.View, deltas []state.Delta) error {
				seen := map[string]bool{}
				for _, task := range v.TasksOf(stack + "/web") {
					if state.MayRun(task) {
						seen[simulate.Image(v, task)] = true
					}
				}
				for _, uses := range r.Mounted() {
					seen[map[bool]string{true: "v2", false: "v1"}[uses[0].Copy.Generation == 0]] = true
				}
				if len(seen) > 1 {
					return errors.New("the code or the data of both versions is in use")
				}
				return r.committed(v, deltas)
			}
			if paused = r.run(5*time.Minute, at); paused {
				r.check(r.KillLeader())
			}
			r.run(5*time.Minute, 0)
			r.checkRunning()
			if rel := r.State.View().Release(stack, 3); rel.GetOutcome() != api.OutcomeSucceeded {
				r.check(fmt.Errorf("the rollback came to %q", rel.GetOutcome()))
			}
		}
	}
}

// TestRestoredStatesTrustNoSnapshot restores the cluster's state after each entry of a failing release in turn. Such a
// state may be older than the disks: the snapshot may have become the data, and tasks may have served.
func TestRestoredStatesTrustNoSnapshot(t *testing.T) {
	for at := 1; ; at++ {
		r := newSnapshotTrial(t, "alone", "bad")
		if !r.run(time.Minute, at) {
			return
		}
		snaps := r.State.View().VolumeSnapshots()
		for _, c := range volume.Restored(r.State.View(), r.Now) {
			_, err := r.Propose(c)
			r.check(err)
		}
		r.run(100*time.Hour, 0)
		for _, snap := range snaps {
			if row := r.State.View().Volume(snap.Key()); row != nil && !row.InTrash() || row == nil && snap.Exists {
				r.check(fmt.Errorf("generation %d was used or purged", snap.Generation))
			}
		}
	}
}

// The data of all the time for which v1 has served since must not be dropped for a release that took no snapshot.
func TestNoSnapshotFromBeforeTheTargetLastRan(t *testing.T) {
	r := newSnapshotTrial(t, "alone", "v2")
	b := draft.Builder{View: r.State.View}
	plain := snapshotStack("alone", "v3")
	plain.Services[0].Update.Snapshot = nil
	r.run(5*time.Minute, 0)
	d, err := b.Rollback(t.Context(), stack, 0)
	r.check(err)
	_, err = r.Propose(d.Command("ann"))
	r.check(err)
	r.run(5*time.Minute, 0)
	_, err = b.RollbackWithData(t.Context(), stack, 0, "ann", r.Now)
	r.check(err) // only the code has gone back so far
	_, err = r.Apply(plain, "run")
	r.check(err)
	r.run(5*time.Minute, 0)
	_, err = b.RollbackWithData(t.Context(), stack, 0, "ann", r.Now)
	if err == nil || !strings.Contains(err.Error(), "no release that this undoes") {
		t.Errorf("the rollback with data came to %v", err)
	}
}
