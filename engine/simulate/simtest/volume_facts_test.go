package simtest_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/state"
	"orch/engine/volume"
)

func (r *trial) applyOne(t *testing.T, name, image string, mounts ...string) {
	s := &api.StackSpec{Name: stack}
	svc := mounting(t, s, name, 1, mounts...)
	svc.Task.Image, svc.Update = image, &api.RolloutPolicy{Order: api.OrderStopFirst}
	_, err := r.Apply(s, "run")
	r.check(err)
	r.run(time.Second, 0)
}

// A plan may be older than the state, so Apply itself refuses a second writer, in each way that a task can start.
func TestApplyRefusesASecondWriter(t *testing.T) {
	for name, next := range map[string]string{"in the slot": "db", "of a removed service": "pg"} {
		t.Run(name, func(t *testing.T) {
			r := newTrial(t, simulate.New())
			r.applyOne(t, "db", "v1", "data")
			r.Hold("app/db.1#1", api.TaskState_TASK_STATE_STOPPED)
			r.applyOne(t, next, "v2", "data")
			waiting := state.Latest(r.State.View().TasksOf("app/" + next))
			slot := r.State.View().Slot(waiting.SlotId)
			changes := &api.Changes{
				Change: []*api.TaskChange{{Id: waiting.Id, NodeId: "a", ClearHold: true}},
				Create: []*api.Task{{
					Id: state.TaskID(slot.Id, slot.Attempts+1), ServiceId: slot.ServiceId, SlotId: slot.Id,
					Attempt: slot.Attempts + 1, Version: slot.Version, NodeId: "a", Status: &api.TaskStatus{},
				}},
			}
			_, err := r.Propose(&api.Command{Kind: &api.Command_Changes{Changes: changes}})
			r.check(err)
			for _, task := range r.State.View().Tasks() {
				require.Equal(t, task.Id == "app/db.1#1", state.MayRun(task), task.Id)
			}
		})
	}
}

func TestVersionsKnowTheirReleases(t *testing.T) {
	r := newTrial(t, simulate.NewOlder(12))
	r.applyOne(t, "db", "v1", "data")
	r.Hold("app/db.1#1", api.TaskState_TASK_STATE_STOPPED)
	r.applyOne(t, "db", "v2", "more")
	releaseOf := func(task string) uint64 {
		v := r.State.View()
		return v.ReleaseOf(v.Service("app/db"), v.Task(task).Version).GetNumber()
	}
	require.Zero(t, releaseOf("app/db.1#1"))

	before := r.ShowRunning()
	r.check(r.Upgrade())
	r.run(0, 0)
	require.Equal(t, before, r.ShowRunning())
	require.Equal(t, []uint64{1, 2}, []uint64{releaseOf("app/db.1#1"), releaseOf("app/db.1#2")})

	for i := range 12 {
		r.applyOne(t, "db", fmt.Sprint("v", i+3), "more")
	}
	require.EqualValues(t, 1, releaseOf("app/db.1#1"), "the release of a task that still runs is kept")
}

// `orch volume ls` must not offer to remove the copy that a waiting replica may be meant to get.
func TestACopyThatMayBeChosenIsNotUnused(t *testing.T) {
	r := newTrial(t, simulate.New())
	r.applyOne(t, "db", "v1", "data")
	s := &api.StackSpec{Name: stack}
	svc := mounting(t, s, "db", 0, "data")
	svc.Mode, svc.Placement = api.ModeGlobal, &api.Placement{Constraints: []string{"node.hostname == b"}}
	_, err := r.Apply(s, "run")
	r.check(err)
	r.run(time.Minute, 0)
	r.applyOne(t, "db", "v1", "data")
	require.Regexp(t, ambiguous, r.idle()["app/db.1"])
	require.False(t, volume.IsUnused(r.State.View(), r.State.View().CopyOn(volumeID("data"), "b")))
}

// The task of db has a version whose release doesn't know cache, and must not take that for a former service.
func TestARowListsAllSlotsThatOnePassPlaces(t *testing.T) {
	r := newTrial(t, simulate.New())
	for _, host := range hosts {
		r.check(r.NodeDown(host))
	}
	s := &api.StackSpec{Name: stack}
	db := mounting(t, s, "db", 2, "data:shared")
	_, err := r.Apply(s, "run")
	r.check(err)
	r.run(0, 0)
	db.Task.Image, mounting(t, s, "cache", 0, "data:ro").Mode = "v2", api.ModeGlobal
	_, err = r.Apply(s, "run")
	r.check(err)
	r.run(0, 0)

	r.check(r.NodeUp(&api.Node{Id: "d"}))
	rows := r.Plan().Changes[0].Volumes.Put
	require.Equal(t, []string{"app/cache.d", "app/db.1", "app/db.2"}, rows[0].Slots)
}
