package volume_test

import (
	"testing"
	"time"

	"orch/engine/api"
	"orch/engine/volume"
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
