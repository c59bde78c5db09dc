package event_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/monitor/event"
	"orch/engine/simulate"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// The life of two volumes that move together: each change has its event, and an operation has one for both.
func TestEventsOfVolumes(t *testing.T) {
	rows := []*api.Volume{
		{Id: "shop/data", Number: 1, Kind: api.VolumeManaged, NodeId: "1", NodeName: "n1"},
		{Id: "shop/files", Number: 1, Kind: api.VolumeManaged, NodeId: "1", NodeName: "n1"},
	}
	change := func(count int, want string, f func(*api.Volume)) {
		t.Helper()
		var got []string
		for i, before := range rows[:count] {
			d := state.Delta{Before: before}
			if f != nil {
				rows[i] = proto.CloneOf(before)
				f(rows[i])
				d.After = rows[i]
			}
			for _, e := range event.Describe(d) {
				require.Equal(t, []string{"shop", "shop/data"}, []string{e.Stack, e.Volume})
				got = append(got, e.Type+" "+e.Message)
			}
		}
		require.LessOrEqual(t, len(got), 1)
		require.Regexp(t, "^"+want, strings.Join(got, ""))
	}
	waits := func(stop time.Duration) func(*api.Volume) {
		return func(v *api.Volume) {
			v.Operation.Wait = &api.Wait{ReasonPhrase: phrase.StopTooLong(stop, stop, time.Second, nil)}
		}
	}
	change(1, "volume.unowned .*`orch volume adopt shop/data", func(v *api.Volume) { v.Unowned = true })
	change(1, "volume.adopted", func(v *api.Volume) { v.Unowned, v.Adopted = false, true })
	change(2, "$", func(v *api.Volume) { v.Exists, v.Mark = true, "7" })
	change(1, "volume.missing .* n1.*`orch doctor`.*recover", func(v *api.Volume) { v.Missing = true })
	change(1, "volume.found", func(v *api.Volume) { v.Missing = false })
	change(1, "volume.found", func(v *api.Volume) { v.NodeId = "3" })

	change(2, "volume.move_started from n1, with shop/files, by ann$", func(v *api.Volume) {
		v.Operation = &api.VolumeOperation{
			Id: "a", Kind: api.OperationMove, By: "ann", Rows: []string{rows[0].Key(), rows[1].Key()},
		}
	})
	change(2, "volume.move_waiting .*1m", waits(time.Minute))
	change(2, "$", waits(time.Hour))
	change(2, "$", func(v *api.Volume) { v.Operation.Wait, v.Operation.Step = nil, api.VolumeStop })
	change(2, "volume.move_committed .* n2$", func(v *api.Volume) {
		v.NodeId, v.NodeName, v.Operation.Step = "2", "n2", api.VolumeStart
	})
	change(2, "volume.move_succeeded", func(v *api.Volume) { v.Operation.Outcome = api.OutcomeSucceeded })
	change(2, "volume.import_started", func(v *api.Volume) {
		v.Operation = &api.VolumeOperation{Id: "b", Kind: api.OperationImport, Rows: v.Operation.Rows}
	})
	change(2, "volume.import_failed no room$", func(v *api.Volume) {
		v.Operation.Outcome, v.Operation.Reason = api.OutcomeFailed, "no room"
	})

	change(1, "volume.trashed .*: removed$", func(v *api.Volume) { v.Trash = &api.VolumeTrash{Reason: "removed"} })
	change(1, "volume.undeleted", func(v *api.Volume) { v.Trash = nil })
	change(1, "volume.abandoned", func(v *api.Volume) {
		v.Trash = &api.VolumeTrash{ReasonPhrase: phrase.TrashAbandoned}
	})
	change(1, "$", func(v *api.Volume) { v.Trash.Purge = true })
	change(1, "volume.purged", nil)
}

// No row changes when a node is removed, so a warning says that its data is out of reach.
func TestStrandedVolumesAreReported(t *testing.T) {
	s := simulate.New().State
	row := &api.Volume{Id: "shop/data", Number: 1, Kind: api.VolumeManaged, NodeId: "1", NodeName: "n1", Exists: true}
	require.NoError(t, s.Apply(s.View().Index()+1, &api.Command{
		Version: state.CommandSet, Time: timestamppb.New(time.Unix(1e9, 0)),
		Kind: &api.Command_ChangeVolumes{ChangeVolumes: &api.ChangeVolumes{Put: []*api.Volume{row}}},
	}).Err)
	all := new(event.Warnings).Next(s.View(), time.Unix(1e9, 0))
	require.Len(t, all, 1)
	require.Equal(t, "volume.stranded", all[0].Type)
	require.Contains(t, all[0].Message, "`orch volume abandon shop/data")
}

// If no task has to start, the commit ends the operation as well.
func TestAnOperationThatEndsWithItsCommitIsNoAdoption(t *testing.T) {
	before := &api.Volume{Id: "shop/data", Number: 1, NodeId: "1", NodeName: "n1", ChosenAt: timestamppb.Now()}
	before.Operation = &api.VolumeOperation{
		Id: "a", Kind: api.OperationRecover, Step: api.VolumeRestoring, Rows: []string{before.Key()},
	}
	after := proto.CloneOf(before)
	after.NodeId, after.NodeName = "2", "n2"
	after.ChosenAt.Seconds++
	after.Operation.Step, after.Operation.Outcome = api.VolumeStart, api.OutcomeSucceeded
	var types []string
	for _, e := range event.Describe(state.Delta{Before: before, After: after}) {
		types = append(types, e.Type)
	}
	require.Equal(t, []string{"volume.recover_succeeded"}, types)
}
