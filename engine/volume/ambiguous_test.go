package volume_test

import (
	"testing"
	"time"

	"orch/engine/api"
	"orch/engine/state/phrase"
	"orch/engine/volume"
)

// putUnused gives the nodes a and b a copy of a volume that no slot has.
func (r rig) putUnused(name string) {
	for _, node := range []string{"a", "b"} {
		r.PutCopy(node, "orch_app_"+name, "ann")
		r.pass(time.Minute)
		r.do(volume.Adopt, "app/"+name, node)
	}
}

// exporter returns a service that runs near db, and reads its volume.
func exporter(replicas int32) *api.ServiceSpec {
	svc := service("exporter", replicas, "data")
	svc.Placement = &api.Placement{Near: "db"}
	svc.Task.Mounts[0].ReadOnly = true
	return svc
}

func TestANearServiceTakesNoCopyOfItsOwn(t *testing.T) {
	t.Run("one replica", func(t *testing.T) {
		r := newRig(t, "a", "b")
		r.putUnused("data")
		r.run(service("db", 1, "data"), exporter(1))
		r.serves()
		r.waits(phrase.VolumeAmbiguous(data, "a, b"))
		r.do(volume.Adopt, data, "b")
		r.serves("b", "b")
	})
	t.Run("a replica for each copy", func(t *testing.T) {
		r := newRig(t, "a", "b")
		r.putUnused("data")
		r.run(service("db", 2, "data"), exporter(2))
		r.serves("a", "a", "b", "b")
	})
	t.Run("former volumes", func(t *testing.T) {
		r := newRig(t)
		r.joinWith("a", api.CommandSet, "old_data")
		r.joinWith("b", api.CommandSet, "old_data")
		r.runFormerly("app", service("db", 1, "data"), exporter(1))
		r.do(volume.Adopt, data, "b")
		r.serves("b", "b")
	})
}

// Each copy of files gets a replica, but only one copy of data can be used.
func TestEachVolumeOfATaskMayNeedAChoice(t *testing.T) {
	for _, files := range []string{"assets", "files"} { // before and after data
		t.Run(files, func(t *testing.T) {
			r := newRig(t, "a", "b")
			r.putUnused(files)
			r.putUnused("data")
			s := stack(service("web", 2, min(files, "data"), max(files, "data")))
			for _, vol := range s.Volumes {
				if vol.Name == "data" {
					vol.Copies = api.CopiesOne
				}
			}
			_, err := r.Apply(s, "run")
			r.must(err)
			r.pass(time.Minute)
			r.serves()
			r.waits(phrase.VolumeAmbiguous(data, "a, b"))
		})
	}
}
