package compat

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/volume"
)

// Once all engines are upgraded, a release's volumes get their rows. They keep their names, and no task restarts.
func TestVolumesAreMigrated(t *testing.T) {
	eachRelease(t, func(t *testing.T, f *fixture) {
		propose := func(commands ...*api.Command) {
			for _, c := range commands {
				c.Time = timestamppb.New(f.written)
				_, err := f.Propose(t.Context(), c)
				require.NoError(t, err)
			}
		}
		due := func() []*api.Command {
			commands, _ := volume.Next(f.View(), f.written)
			return commands
		}
		before, n := f.View(), f.View().Nodes()[0]
		if before.Cluster().VolumesRecorded {
			require.Empty(t, due(), "the release has rows of its own")
			return
		}
		require.Empty(t, due(), "an engine of the release couldn't apply it")
		propose(&api.Command{Kind: &api.Command_SetCluster{SetCluster: &api.SetCluster{Version: state.CommandSet}}})
		propose(due()...)
		require.True(t, f.View().Cluster().VolumesRecorded)

		require.Len(t, f.View().Volumes(), 1)
		row := f.View().CopyOn("db/data", n.Id)
		require.Equal(t, []string{"db/db.1"}, f.View().VolumeUsers(row))
		require.Equal(t, api.VolumeOK, volume.Diagnose(f.View(), row).Condition)
		require.Equal(t, "orch_db_data", api.VolumeName(row.Id, row.Generation))

		// The upgraded agent finds the volume where the release has put it.
		report := &api.VolumeReport{
			Index: f.View().Index(), Runtimes: []string{api.RuntimeProcess},
			Held: []*api.HostVolume{{Id: "db/data", Runtime: api.RuntimeProcess, Mark: "mark"}},
		}
		propose(volume.Command(volume.Observe(f.View(), n.Id, report, f.written)))
		require.Len(t, f.View().Volumes(), 1)
		require.False(t, f.View().Volumes()[0].Missing)

		require.Empty(t, due())
		require.Empty(t, f.pass(nil))
		require.Equal(t, before.Tasks(), f.View().Tasks())
		for _, task := range f.View().TasksOf("db/db") {
			require.Empty(t, f.View().MismatchedVolume(task))
		}
	})
}
