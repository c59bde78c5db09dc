package clusterapi_test

import (
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

// renamingStack returns a stack with one service. Each volume is "NAME" or "NAME<PREVIOUS", and # is the slot.
func renamingStack(service string, replicas int32, volumes ...string) *api.StackSpec {
	db := container(service)
	db.Replicas, db.Update = replicas, &api.RolloutPolicy{Parallelism: "1", Order: api.OrderStopFirst}
	s := stackOf("s", db)
	for i, text := range volumes {
		name, from, _ := strings.Cut(strings.ReplaceAll(text, "#", api.TaskPlaceholder("slot")), "<")
		s.Volumes = append(s.Volumes, &api.VolumeSpec{Name: name, RenamedFrom: from})
		m := &api.Mount{Type: api.MountVolume, Source: name, Target: strings.Repeat("/d", i+1)}
		db.Task.Mounts = append(db.Task.Mounts, m)
	}
	return s
}

// deployMounts deploys a stack, and checks which volumes its slots have then.
func (d *desk) deployMounts(s *api.StackSpec, want ...string) {
	d.Helper()
	d.must(s)
	d.wantMounts(want...)
}

func (d *desk) wantMounts(want ...string) {
	d.Helper()
	require.NoError(d, d.world.Advance(time.Hour))
	var got []string
	for task, uses := range d.world.Mounted() {
		for _, u := range uses {
			got = append(got, d.View().Task(task).SlotId+" "+u.ID)
		}
	}
	require.ElementsMatch(d, want, got)
}

func TestEachSlotKeepsItsRenamedVolume(t *testing.T) {
	d := newDesk(t)
	d.deployMounts(renamingStack("db", 1, "a"), "s/db.1 s/a")
	_, err := d.run(renamingStack("db", 2, "b-#<a"), false)
	wants(t, "a second slot on the first one's volume", err, "deploy the new name first")
	d.deployMounts(renamingStack("db", 1, "b-#<a"), "s/db.1 s/a")
	d.deployMounts(renamingStack("db", 2, "b-#<a"), "s/db.1 s/a", "s/db.2 s/b-2")
	d.deployMounts(renamingStack("db", 2, "c-#<b-#"), "s/db.1 s/a", "s/db.2 s/b-2")
	for _, volume := range []string{"c-#<b-#", "c-#<b-#", "c-#"} {
		d.deployMounts(renamingStack("db", 3, volume), "s/db.1 s/a", "s/db.2 s/b-2", "s/db.3 s/b-3")
	}
	require.EqualValues(t, 5, d.View().Stack("s").Release)
	d.deployMounts(renamingStack("db", 1, "e<c-1"), "s/db.1 s/a")
}

func TestLaterSlotsKeepTheirDataUnderThePreviousName(t *testing.T) {
	d := newDesk(t)
	d.deployMounts(renamingStack("db", 1, "a-#"), "s/db.1 s/a-1")
	version := d.View().Service("s/db").Version
	d.deployMounts(renamingStack("db", 1, "b-#<a-#"), "s/db.1 s/a-1")
	for _, volume := range []string{"b-#", "a-#", "c-#<b-#", "a-#<c-#", "b-#<a-#"} {
		d.deployMounts(renamingStack("db", 2, volume), "s/db.1 s/a-1", "s/db.2 s/a-2")
	}
	d.deployMounts(renamingStack("db", 3, "e-#<b-#"), "s/db.1 s/a-1", "s/db.2 s/a-2", "s/db.3 s/a-3")
	require.Equal(t, "e-3", d.View().VolumeNames("s").Present("a-3"))
	require.Equal(t, version, d.View().Service("s/db").Version, "no task was replaced")
}

func TestASlotKeepsWhatItHasUnderTheNewName(t *testing.T) {
	d := newDesk(t)
	d.deployMounts(renamingStack("db", 1, "b-2"), "s/db.1 s/b-2")
	d.deployMounts(renamingStack("db", 1, "a-#"), "s/db.1 s/a-1")
	d.deployMounts(renamingStack("db", 1, "b-#<a-#"), "s/db.1 s/a-1")
	for _, volume := range []string{"b-#", "a-#"} {
		d.deployMounts(renamingStack("db", 2, volume), "s/db.1 s/a-1", "s/db.2 s/b-2")
	}
}

func TestNewSlotsDoNotStartOnAVolumeThatTheyLose(t *testing.T) {
	d := newDesk(t)
	d.deployMounts(renamingStack("db", 1, "a"), "s/db.1 s/a")
	d.deployMounts(renamingStack("db", 1, "b-#<a"), "s/db.1 s/a")
	_, err := d.run(renamingStack("db", 2, "a"), false)
	wants(t, "a second slot on an empty b-2", err, "deploy the new name first")

	d.deployMounts(renamingStack("db", 2, "b-#"), "s/db.1 s/a", "s/db.2 s/b-2")
	d.deployMounts(renamingStack("db", 1, "a"), "s/db.1 s/a")
	rollBack := func(pace string) error {
		r := connect.NewRequest(&api.RollbackStackRequest{Stack: "s", Pace: pace})
		return errorOf(d.RollbackStack(t.Context(), r))
	}
	wants(t, "a rollback like an update", rollBack(api.PaceStrategy), "deploy the new name first")
	require.NoError(t, rollBack(""))
	d.wantMounts("s/db.1 s/a", "s/db.2 s/b-2")
	require.EqualValues(t, 2, d.View().Slot("s/db.2").Attempts, "it has only ever had b-2")
}

func TestARenamedServiceWaitsForItsRenamedVolume(t *testing.T) {
	d := newDesk(t)
	d.deployMounts(renamingStack("db", 1, "a"), "s/db.1 s/a")
	d.must(renamingStack("pg", 1, "b-#<a"))
	old := d.View().Service("s/db")
	require.True(t, old == nil || old.Removed, "the old writer stops first")
}

func TestAPreviousNameIsTakenWhileItHasData(t *testing.T) {
	d := newDesk(t)
	d.deployMounts(renamingStack("db", 1, "a"), "s/db.1 s/a")
	d.deployMounts(renamingStack("db", 1, "b-1<a"), "s/db.1 s/a")
	for volumes, want := range map[string]string{
		"b-1 a": "mounts both", "b-# a": "mounts both", "b-1 c<a": "mounts both", "b-1<a a": "still mounts",
		"c<a e<a": "both renamed from", "c<b-#": "can't become one", "c<c": "not its own", "c<s/a": "leave out",
	} {
		_, err := d.run(renamingStack("db", 1, strings.Fields(volumes)...), false)
		wants(t, volumes, err, want)
	}
	d.deployMounts(renamingStack("db", 1))
	remove := connect.NewRequest(&api.RemoveVolumeRequest{Volume: "s/a"}) // these agents are too old for a trash
	require.NoError(t, errorOf(d.RemoveVolume(t.Context(), remove)))
	require.NoError(t, d.world.Advance(time.Hour))
	d.deployMounts(renamingStack("db", 1, "a", "b-1"), "s/db.1 s/a", "s/db.1 s/b-1")
	require.Nil(t, d.View().VolumeNames("s"))
}

func TestARenameNeedsTheGrantsOfItsServices(t *testing.T) {
	d := newHookDesk(t)
	r := connect.NewRequest(&api.RenameVolumeRequest{Volume: "s/hooks", Name: "x"})
	d.wantGrant("privileged", func() error { return errorOf(d.RenameVolume(d.ci, r)) })
}

func TestARenameKeepsTheGrantsOfEarlierOptions(t *testing.T) {
	for _, volume := range []string{"b<a", "b-#<a"} {
		d, s := newConfinedDesk(t), renamingStack("db", 1, "a")
		d.allow(&api.Allowance{})
		s.Volumes[0].Options = map[string]string{"o": "bind", "device": "/srv"}
		d.deployMounts(s, "s/db.1 s/a")
		d.stack = renamingStack("db", 1, volume)
		apply := func() error {
			return errorOf(d.Apply(d.ci, connect.NewRequest(&api.ApplyRequest{Bundle: &api.Bundle{Hash: "b"}})))
		}
		require.ErrorContains(t, apply(), "`orch operator allow ci bind:/srv`")
		d.allow(&api.Allowance{Grants: []string{"bind:/srv"}})
		if err := apply(); err != nil { // only the dropped options may still be in the way
			require.ErrorContains(t, err, "other options, which Docker can't change")
		}
	}
}
