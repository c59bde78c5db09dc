package backup_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/simulate"
	"orch/engine/volume"
)

func TestOnlyDataFromElsewhereIsBackedUpAtOnce(t *testing.T) {
	restore := func(w world, from, as string) {
		_, err := w.Restore(&api.RestoreVolumeRequest{Volume: from, As: as})
		w.must(err)
	}
	remove := func(w world) {
		s, _ := hourly()
		s.Services[0].Task.Mounts, s.Volumes = nil, nil
		w.run(s)
		w.must(w.Act(volume.Remove, &api.VolumeRequest{Volume: data}))
	}
	for name, c := range map[string]struct {
		change func(world, *api.StackSpec)
		want   int
	}{
		"import":         {func(w world, _ *api.StackSpec) { w.must(w.Import(data, "")) }, 2},
		"other's backup": {func(w world, _ *api.StackSpec) { restore(w, "other/data", data) }, 2},
		"removed, and filled from another's backup": {func(w world, s *api.StackSpec) {
			remove(w)
			restore(w, "other/data", data)
			w.pass(2 * time.Minute)
			w.run(s)
		}, 2},
		"removed, and empty": {func(w world, s *api.StackSpec) { remove(w); w.run(s) }, 1},
		"own backup":         {func(w world, _ *api.StackSpec) { restore(w, data, "") }, 1},
		"move": {func(w world, _ *api.StackSpec) {
			to := map[string]string{"a": "b", "b": "a"}[w.status().Node]
			w.must(w.Move(simulate.Move{Volume: data, To: to}))
		}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			other, _ := hourly()
			other.Name = "other"
			w.run(other)
			s, _ := hourly()
			w.run(s)
			before := backup.Unexpired(w.view(), data)[0]
			c.change(w, s)
			w.pass(20 * time.Minute)
			after := backup.Unexpired(w.view(), data)
			require.Len(t, after, c.want)
			require.Equal(t, before.Id, after[len(after)-1].Id, "the earlier backup stays")
		})
	}
}
