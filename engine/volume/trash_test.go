package volume_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume"
	"orch/engine/volume/operation"
)

func TestRemoveUndeleteAndExpire(t *testing.T) {
	r := newRig(t, "a", "b")
	r.run(service("db", 2, "data"))
	r.refuses(`is used by app/db.1: remove the service`, volume.Remove, data)
	r.refuses(`did you mean "app/data"`, volume.Remove, "app/dtaa")
	r.refuses("no copy with `--node c`; it has `--node a`, `--node b`", volume.Remove, data, "c")
	r.refuses("is not in the trash", volume.Undelete, data)
	r.removeStack()
	r.do(volume.Remove, data)
	r.refuses("in the trash already", volume.Remove, data)
	r.pass(state.TrashFor - time.Hour)
	r.has("data@0 a trash", "data@0 b trash")
	r.do(volume.Undelete, data)
	r.has("data@0 a ok", "data@0 b ok")

	r.do(volume.Remove, data, "a")
	r.do(volume.Remove, data, "b")
	r.refuses("choose one: `--node a` (in the trash), `--node b` (in the trash)", volume.Purge, data)
	r.do(volume.Purge, data, "b")
	r.holds("a orch_app_data")
	r.pass(state.TrashFor)
	r.has()
	r.holds()
}

func TestAPurgeWaitsForItsNode(t *testing.T) {
	r := newRig(t, "a")
	r.run(service("db", 1, "data"))
	r.removeStack()
	r.must(r.NodeDown("a"))
	r.do(volume.Remove, data)
	r.do(volume.Purge, data)
	r.refuses("being purged", volume.Undelete, data)
	r.join("a")
	r.pass(time.Minute)
	r.has()
	r.holds()
}

func TestOnRemoveDelete(t *testing.T) {
	for _, waits := range []bool{true, false} {
		r := newRig(t, "a")
		r.run(service("db", 1, "cache", "data"))
		if r.must(r.SetStack("app", api.StackRemove)); waits {
			r.pass(time.Minute)
			r.has("cache@0 a trash", "data@0 a ok")
		}
		r.run(service("db", 1, "cache", "data"))
		r.has("cache@0 a trash", "cache@1 a ok", "data@0 a ok")
		r.serves("a")
		r.do(volume.Undelete, "app/cache")
		r.has("cache@0 a ok", "cache@1 a trash", "data@0 a ok")
		r.serves("a")
		r.pass(state.TrashFor)
		r.holds("a orch_app_cache", "a orch_app_data")
	}
}

func TestAVolumeThatIsNotPinnedLeavesTheTrashWhenItIsDeclaredAgain(t *testing.T) {
	r := newRig(t, "a")
	r.run(service("db", 1, "nfs"))
	r.report("a", &api.HostVolume{Id: "app/nfs", Runtime: api.RuntimeDocker, OnRemove: api.OnRemoveDelete})
	require.False(t, r.view().IsLostWithNode(r.view().CopyOn("app/nfs", "a")))
	r.refuses("is used by app/db.1", volume.Remove, "app/nfs")
	r.commit(&api.Command{Kind: &api.Command_ChangeVolumes{ChangeVolumes: &api.ChangeVolumes{Put: []*api.Volume{
		trashed(r.view().CopyOn("app/nfs", "a"), r.Now),
	}}}})
	r.tend()
	r.has("nfs@0 a ok")
}

func TestFoldersAreOnlyForgotten(t *testing.T) {
	r := newRig(t, "a")
	r.run(service("db", 1, "/srv/full", "/srv/idle"))
	r.removeStack()
	r.has("/srv/full@0 a ok", "/srv/idle@0 a ok")
	r.report("a", &api.HostVolume{Id: "app//srv/full", Kind: api.VolumeFolder}, &api.HostVolume{
		Id: "app//srv/idle", Kind: api.VolumeFolder, Mark: r.view().CopyOn("app//srv/idle", "a").Mark, Empty: true,
	})
	r.has("/srv/full@0 a ok")
	r.do(volume.Remove, "app//srv/full")
	r.has()
	r.holds("a /srv/full", "a /srv/idle")
}

// move moves the volume `data` to a node. Unless it is to finish, nothing acts on the operation.
func (r rig) move(to string, finish bool) {
	r.Helper()
	started, err := operation.Move(r.view(), operation.MoveRequest{Volume: data, To: to, ID: "op"}, r.Now)
	r.must(err)
	if r.commit(volume.Command(started.Change)); finish {
		r.pass(time.Hour)
	}
}

func TestUndeleteRevertsAWholeMove(t *testing.T) {
	r := newRig(t, "a", "b")
	r.run(service("db", 1, "data", "wal", "/srv/up"))
	r.move("b", true)
	moved := []string{"data@0 a trash", "wal@0 a trash", "data@1 b ok", "wal@1 b ok", "/srv/up@0 b ok"}
	r.has(moved...)
	r.do(volume.Undelete, data)
	r.has("data@0 a ok", "wal@0 a ok", "data@1 b trash", "wal@1 b trash", "/srv/up@0 a ok")
	r.serves("a")
	r.do(volume.Undelete, "app/wal")
	r.has(moved...)
	r.serves("b")
}

func TestTheLastCopyDoesNotExpire(t *testing.T) {
	r := newRig(t, "a", "b")
	r.run(service("db", 1, "data"))
	r.move("b", true)
	r.Erase("b", "")
	r.pass(2 * state.TrashFor)
	r.has("data@0 a trash", "data@1 b missing")
	require.Contains(t, r.adviceOn("b"), "orch volume adopt app/data --node a")
	r.do(volume.Adopt, data, "a")
	r.serves("a")
	r.refuses("is gone from node", volume.Undelete, data)
}

func TestAnAbandonedCopyThatComesBack(t *testing.T) {
	for _, removed := range []bool{false, true} {
		for _, away := range []time.Duration{time.Hour, 10 * state.TrashFor} {
			r := newRig(t, "a", "b")
			r.run(service("db", 1, "data"))
			r.refuses(`isn't lost: node "a" is up`, volume.Abandon, data)
			if r.must(r.NodeDown("a")); removed {
				r.must(r.NodeRemove("a"))
				r.must(r.Abandon("a"))
			} else {
				r.do(volume.Abandon, data)
			}
			r.pass(away)
			r.serves("b")
			require.Equal(t, removed && away > state.TrashFor, len(r.view().VolumesAt("a")) == 0)
			r.join("a")
			r.pass(state.TrashFor - time.Minute)
			r.serves("b")
			require.Len(t, r.Copies(), 2)
			require.Len(t, r.view().TrashedVolumes(), 1)
		}
	}
}

func TestUndeleteLeavesOtherReplicasOnTheirCopy(t *testing.T) {
	r := newRig(t, "a", "b")
	r.run(service("db", 2, "data"))
	r.must(r.NodeDown("b"))
	r.do(volume.Abandon, data, "b")
	r.serves("a", "a")
	r.join("b")
	r.do(volume.Undelete, data)
	r.has("data@0 a ok", "data@0 b ok")
	r.serves("a", "b")
}

func TestRemovedNodesAreRememberedWhileRowsNameThem(t *testing.T) {
	r := newRig(t, "a", "b", "c")
	r.run(service("db", 1, "data"))
	r.removeStack()
	r.must(r.NodeRemove("a"))
	r.must(r.NodeRemove("b"))
	r.pass(1000 * time.Hour)
	r.CommandSet = 11 // later ones forget no node this soon
	r.must(r.NodeRemove("c"))
	require.Len(t, r.view().Cluster().Removed, 2)
	r.must(r.Abandon("a"))
	r.pass(state.TrashFor)
	r.has()
}

func TestACopyOnARemovedNodeIsNotOfferedForAdoption(t *testing.T) {
	r := newRig(t, "a", "b", "c")
	r.run(service("db", 1, "data"))
	r.must(r.NodeRemove("a"))
	r.PutCopy("b", "orch_app_data", "ann")
	r.pass(time.Minute)
	r.waits(phrase.VolumePutBack(data, "a", "b"))
	r.must(r.NodeRemove("b"))
	r.pass(time.Minute)
	r.waits(phrase.VolumeOnRemovedNode(data, "a"))
}

func TestAdopt(t *testing.T) {
	t.Run("in place of a lost volume", func(t *testing.T) {
		r := newRig(t, "a", "b")
		r.run(service("db", 1, "data"))
		r.refuses("nothing to adopt", volume.Adopt, data)
		r.must(r.NodeRemove("a"))
		r.PutCopy("b", "orch_app_data", "ann")
		r.pass(time.Minute)
		r.has("data@0 a stranded", "data@0 b unowned")
		r.serves()
		r.do(volume.Adopt, data)
		r.has("data@0 a trash", "data@0 b ok")
		r.serves("b")
	})
	t.Run("or set it aside", func(t *testing.T) {
		r := newRig(t, "a")
		r.PutCopy("a", "orch_app_data", "ann")
		r.pass(time.Minute)
		r.run(service("db", 1, "data"))
		r.serves()
		require.True(t, r.view().IsLostWithNode(r.view().CopyOn(data, "a")))
		r.do(volume.Abandon, data)
		r.pass(2 * state.TrashFor)
		r.serves("a")
		r.refuses("`docker volume rm orch_app_data`", volume.Purge, data)
		r.has("data@0 a trash", "data@1 a ok")
		r.Erase("a", "orch_app_data")
		r.pass(time.Minute)
		r.has("data@1 a ok")
	})
	t.Run("a folder that was copied by hand", func(t *testing.T) {
		r := newRig(t, "a", "b", "c")
		r.run(service("db", 1, "/srv/up"))
		r.must(r.NodeRemove("a"))
		r.PutCopy("b", "/srv/up", "")
		r.PutCopy("c", "/srv/up", "ann")
		r.do(volume.Adopt, "app//srv/up", "b")
		r.has("/srv/up@0 b missing")
		r.serves()
		r.do(volume.Adopt, "app//srv/up", "c")
		r.serves("c")
	})
	t.Run("one of the copies of a shared volume", func(t *testing.T) {
		r := rig{t, simulate.NewOlder(10)}
		r.join("a", "b")
		r.run(service("db", 1, "data"), service("web", 1, "data"))
		r.must(r.Upgrade())
		r.pass(time.Minute)
		home := r.view().Copies(data)[0]
		both := proto.CloneOf(home)
		both.Slots = []string{"app/db.1"}
		r.commit(volume.Command(&api.ChangeVolumes{Put: []*api.Volume{both}}))
		r.put("b", func(v *api.Volume) { v.Slots = []string{"app/web.1"} })
		r.has("data@0 a split", "data@0 b split")
		r.refuses("choose one", volume.Adopt, data)
		r.do(volume.Adopt, data, "a")
		r.has("data@0 a ok", "data@0 b trash")
		r.serves("a", "a")
	})
	t.Run("leaves other replicas alone", func(t *testing.T) {
		r := newRig(t, "a", "b")
		r.run(service("db", 2, "data"))
		r.PutCopy("a", "orch_app_data", "ann")
		r.pass(time.Minute)
		r.do(volume.Adopt, data, "a")
		r.has("data@0 a ok", "data@0 b ok")
		r.serves("a", "b")
	})
}

func trashed(row *api.Volume, now time.Time) *api.Volume {
	row = proto.CloneOf(row)
	row.Trash = state.NewTrash(phrase.TrashStackRemoved, "", now)
	return row
}

// A volume that no slot has taken yet has no slots that could tell which copy has replaced it.
func TestTheLastCopyOfAnUnusedVolumeDoesNotExpire(t *testing.T) {
	r := newRig(t, "a", "b")
	r.run(service("db", 1, "data"))
	r.removeStack()
	unused := proto.CloneOf(r.view().CopyOn(data, "a"))
	unused.Slots = nil
	r.commit(volume.Command(&api.ChangeVolumes{Put: []*api.Volume{unused}}))
	r.move("b", true)
	r.must(r.NodeDown("b"))
	r.pass(2 * state.TrashFor)
	r.has("data@0 a trash", "data@1 b unreachable")
}

// That is how a stack with a new name keeps the data of the old one.
func TestAVolumeThatAnotherStackDeclaresAsExternalIsKept(t *testing.T) {
	for name, source := range map[string]string{"removed by an operator": "data", "removed with its stack": "cache"} {
		t.Run(name, func(t *testing.T) {
			r, id := newRig(t, "a"), api.VolumeID("app", source)
			r.run(service("db", 1, source))
			r.must(r.SetStack("app", api.StackStop))
			r.pass(time.Minute)
			heir := stack(service("db", 1, api.VolumeName(id, 0)))
			heir.Name, heir.Volumes[0].External = "heir", true
			_, err := r.Apply(heir, "run")
			r.must(err)
			r.pass(time.Minute)
			if r.removeStack(); source == "data" {
				r.refuses("is used by heir/db.1", volume.Remove, id)
				return
			}
			r.refuses("is used by heir/db.1", volume.Purge, id)
			r.pass(2 * state.TrashFor)
			require.False(t, r.view().Copies(id)[0].Trash.Purge)
			r.must(r.SetStack("heir", api.StackRemove))
			r.pass(time.Minute)
			r.holds()
		})
	}
}

func TestATrashedFolderIgnoresReportsOfItsSuccessor(t *testing.T) {
	r := newRig(t, "a")
	r.run(service("db", 1, "/srv/db"))
	id := r.view().Volumes()[0].Id
	r.report("a") // the folder is gone
	r.do(volume.Abandon, id)
	r.report("a", &api.HostVolume{Id: id, Kind: api.VolumeFolder, Runtime: api.RuntimeDocker, Mark: "new"})
	abandoned := r.view().TrashedVolumes()[0]
	require.True(t, abandoned.Missing)
	require.NotEqual(t, "new", abandoned.Mark)
}

func TestAdoptingAnOutdatedCopyKeepsThoseOfOtherReplicas(t *testing.T) {
	r := newRig(t, "a", "b")
	r.run(service("db", 2, "data"))
	r.run(service("db", 0, "data"))
	row := proto.CloneOf(r.view().VolumesAt("a")[0])
	row.Outdated = true
	r.commit(volume.Command(&api.ChangeVolumes{Put: []*api.Volume{row}}))
	r.do(volume.Adopt, data, "a")
	r.has("data@0 a ok", "data@0 b ok")
}
