package worker_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"orch/agent/task"
	"orch/engine/api"
	"orch/engine/api/volumeorders"
)

// guard implements worker.Volumes. The zero value admits all tasks.
type guard struct {
	mu        sync.Mutex
	refusal   error
	unordered bool
	rescans   int
	asked     map[string]*task.Task // by id
}

func (g *guard) Admit(_ context.Context, t *task.Task, starting bool) (map[string]task.Claim, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.asked != nil {
		g.asked[t.ID] = t
	}
	return map[string]task.Claim{"db": {Exists: starting}}, g.refusal
}

func (g *guard) Rescan() { g.set(func() { g.rescans++ }) }

func (g *guard) Unordered() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.unordered
}

func (g *guard) set(change func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	change()
}

func (g *guard) refuse(err error) { g.set(func() { g.refusal = err }) }

func withVolume(a *api.Assignment) {
	a.Spec.Mounts = []*api.Mount{{Type: api.MountVolume, Source: "db", Target: "/data"}}
	a.Volumes, a.Generations = []*api.VolumeSpec{{Name: "db"}}, map[string]uint64{"web/db": 3}
}

// wantBlocked checks that a task waits for its data, without a new status for as long as that lasts.
func (r *rig) wantBlocked(id string) {
	r.Helper()
	r.want(id, preparing, false, "volume web/db is gone")
	if s := r.known[id]; s.HostFaultSince != nil || s.PreparedAt != nil || r.rt.done("start", id) > 0 {
		r.Errorf("status %v after %q", s, r.rt.calls)
	}
	_ = sleep(r.Context(), time.Minute+time.Second/2)
	if more := r.w.Statuses(); len(more) > 0 {
		r.Errorf("reported again: %v", more)
	}
	r.guard.set(func() {
		if r.guard.rescans == 0 {
			r.Error("the keeper wasn't asked to report")
		}
	})
}

func TestATaskWaitsForItsData(t *testing.T) {
	bubble(t, func(r *rig) {
		r.guard.refuse(volumeorders.Gone("web/db"))
		r.assign(true, as("a", withVolume), as("b"))
		r.wantBlocked("a")
		r.want("b", up, true, "")
		if r.rt.done("prepare", "a") > 0 {
			t.Error("it was prepared")
		}
		r.guard.refuse(nil)
		r.settle(time.Second)
		r.want("a", up, true, "")
		if got := r.rt.started; !got.Claims["db"].Exists || got.Generation("db") != 3 {
			t.Errorf("it was started as %+v", got)
		}
	})
}

func TestAHeldTaskIsCheckedAgainBeforeItStarts(t *testing.T) {
	bubble(t, func(r *rig) {
		r.assign(true, as("a", withVolume, func(a *api.Assignment) { a.Hold = true }))
		r.guard.refuse(volumeorders.Gone("web/db"))
		r.assign(false, as("a", withVolume))
		r.wantBlocked("a")
		r.assign(false, as("a", withVolume, func(a *api.Assignment) { a.Desired = stop }))
		r.want("a", stopped, false, "")
	})
}

func TestARuntimeMayBlockATask(t *testing.T) {
	bubble(t, func(r *rig) {
		r.rt.prepare = errors.Join(errors.New("cannot prepare"), volumeorders.Gone("web/db"))
		r.assign(true, as("a", withVolume))
		r.wantBlocked("a")
	})
}

func TestATaskWaitsWhileItsVolumesCannotBeListed(t *testing.T) {
	bubble(t, func(r *rig) {
		r.guard.refuse(context.DeadlineExceeded)
		r.assign(true, as("a", withVolume))
		r.want("a", preparing, false, "deadline exceeded")
		if r.known["a"].HostFaultSince == nil {
			t.Error("it isn't the host's fault")
		}
	})
}

func TestSidecarsAreGuardedWithTheGenerationsOfTheirTask(t *testing.T) {
	bubble(t, func(r *rig) {
		r.guard.set(func() { r.guard.asked = map[string]*task.Task{} })
		r.assign(true, as("a#1", withVolume, func(a *api.Assignment) {
			a.Spec.Sidecars = []*api.Sidecar{{Name: "backup", Task: &api.TaskSpec{Runtime: "fake"}}}
		}))
		r.want("a#1", up, true, "")
		if got := r.guard.asked["a#1/backup"]; got == nil || got.Generation("db") != 3 {
			t.Fatalf("the guard saw %+v", got)
		}
		r.guard.refuse(volumeorders.Gone("web/db"))
		r.rt.exit("a#1/backup", 1)
		r.settle(time.Minute)
		if r.rt.done("start", "a#1/backup#2") > 0 {
			t.Error("the sidecar was started again without its data")
		}
	})
}

func TestVolumesAreOnlyPrunedWithoutOrders(t *testing.T) {
	bubble(t, func(r *rig) {
		for _, unordered := range []bool{true, false} {
			r.guard.set(func() { r.guard.unordered = unordered })
			if r.assign(true); r.rt.deletes != unordered {
				t.Errorf("unordered: %v, deletes: %v", unordered, r.rt.deletes)
			}
		}
	})
}

func TestASuccessorWaitsForAWriterThatWasGivenUp(t *testing.T) {
	const old, next = "web/app.1#1", "web/app.1#2"
	lost := as(old, withVolume, func(a *api.Assignment) {
		a.Desired, a.Status.State = stop, api.TaskState_TASK_STATE_LOST
	})
	for name, giveUp := range map[string]func(*rig) []*api.Assignment{
		"lost":                    func(*rig) []*api.Assignment { return []*api.Assignment{lost} },
		"removed":                 func(*rig) []*api.Assignment { return nil },
		"lost after a restart":    func(r *rig) []*api.Assignment { r.begin(); return []*api.Assignment{lost} },
		"removed after a restart": func(r *rig) []*api.Assignment { r.begin(); return nil },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(r *rig) {
				r.rt.grace = 10 * time.Second
				r.assign(true, as(old, withVolume))
				r.settle(time.Second)
				r.want(old, up, true, "")
				shared := as("web/log.1#1", withVolume, func(a *api.Assignment) { a.Spec.Mounts[0].Shared = true })
				r.assign(true, append(giveUp(r), as(next, withVolume), shared)...)
				r.settle(9 * time.Second)
				r.want(shared.TaskId, up, true, "")
				if r.rt.done("start", next) > 0 {
					t.Fatalf("two writers: %q", r.rt.calls)
				}
				r.want(next, preparing, false, "waiting until task "+old)
				r.settle(4 * time.Second)
				r.want(next, up, true, "")
			})
		})
	}
}
