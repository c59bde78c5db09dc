package volume_test

import (
	"testing"
	"time"

	"orch/engine/api"
	"orch/engine/volume"
	"orch/engine/volume/operation"
)

func TestUndeleteLeavesAnUnownedCopyInTheTrash(t *testing.T) {
	for own, unowned := range map[string]string{"a": "b", "b": "a"} {
		t.Run("on "+unowned, func(t *testing.T) {
			r := newRig(t, "a", "b")
			r.PutCopy("a", "orch_app_data", "ann")
			r.pass(time.Minute)
			r.PutCopy("b", "orch_app_data", "ann")
			r.pass(time.Minute)
			r.do(volume.Adopt, data, own)
			r.do(volume.Remove, data)
			r.do(volume.Undelete, data)
			r.has("data@0 "+own+" ok", "data@0 "+unowned+" trash")
			r.refuses("isn't this cluster's", volume.Undelete, data)
		})
	}
}

func TestUndeleteOfAMoveAdoptsNothing(t *testing.T) {
	r := newRig(t, "a", "b")
	r.run(service("db", 1, "data", "wal"))
	r.move("b", true)
	r.Erase("a", "orch_app_wal")
	r.PutCopy("a", "orch_app_wal", "ann")
	r.pass(time.Minute)
	r.do(volume.Undelete, data)
	r.has("data@0 a ok", "wal@0 a unowned", "data@1 b trash", "wal@1 b trash")
	r.serves()
	r.do(volume.Adopt, "app/wal", "a")
	r.pass(time.Hour)
	r.serves("a")
}

func TestUndeleteMayPrecedeAChangeOfConstraints(t *testing.T) {
	r := newRig(t, "a", "b")
	runOn := func(node string) {
		db := service("db", 1, "data")
		db.Placement = &api.Placement{Constraints: []string{"node.name == " + node}}
		r.run(db)
	}
	r.run(service("db", 1, "data"))
	r.move("b", true)
	runOn("b")
	r.refuses(`would leave service "app/db" without a node`, volume.Adopt, data, "a")
	r.do(volume.Undelete, data)
	r.serves()
	r.do(volume.Undelete, data)
	r.serves("b")
	r.do(volume.Undelete, data)
	runOn("a")
	r.serves("a")
}

func TestUndeleteOfAStackDoesNotPreferStaleDataToARemovedCopy(t *testing.T) {
	const choice = "the removed data, run `orch volume undelete app/data --node b`; to bring back the older data " +
		"that the operation has replaced, run `orch volume undelete app/data --node a"
	moveAndRemove := func(t *testing.T) rig {
		r := newRig(t, "a", "b")
		r.run(service("db", 1, "data"))
		r.move("b", true)
		r.removeStack()
		r.do(volume.Remove, data)
		return r
	}
	t.Run("an operator has removed it", func(t *testing.T) {
		r := moveAndRemove(t)
		r.refuses(choice, volume.Undelete, "app")
		r.do(volume.Undelete, data, "b")
		r.has("data@0 a trash", "data@1 b ok")
	})
	t.Run("it was removed with its stack", func(t *testing.T) {
		r := newRig(t, "a", "b")
		r.run(service("db", 1, "data", "cache"))
		r.move("b", true)
		r.removeStack()
		r.refuses("the removed data, run `orch volume undelete app/cache --node b`", volume.Undelete, "app")
	})
	t.Run("it was abandoned, and has come back", func(t *testing.T) {
		r := newRig(t, "a", "b")
		r.run(service("db", 1, "data"))
		r.move("b", true)
		r.must(r.NodeDown("b"))
		r.pass(time.Hour)
		r.do(volume.Abandon, data)
		_, err := volume.Undelete(r.view(), &api.VolumeRequest{Volume: "app"}, "ann", r.Now)
		r.must(err) // while the newer data is lost, there is nothing to choose
		r.join("b")
		r.pass(time.Minute)
		r.refuses(choice, volume.Undelete, "app")
	})
	t.Run("it has been purged", func(t *testing.T) {
		r := moveAndRemove(t)
		r.do(volume.Purge, data, "b")
		r.do(volume.Undelete, "app")
		r.has("data@0 a ok")
	})
}

func TestUndeleteOfAStackIgnoresTheRemovedCopyOfAnotherReplica(t *testing.T) {
	r := newRig(t, "a", "b")
	r.run(service("db", 2, "data"))
	r.join("c")
	started, err := operation.Move(r.view(), operation.MoveRequest{Volume: data, From: "a", To: "c", ID: "op"}, r.Now)
	r.must(err)
	r.commit(volume.Command(started.Change))
	r.pass(time.Hour)
	r.removeStack()
	r.do(volume.Remove, data, "b")
	r.do(volume.Undelete, "app")
	r.has("data@0 a ok", "data@0 b trash", "data@1 c trash")
}
