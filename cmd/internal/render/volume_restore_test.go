package render

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

func TestRestorePlanSaysWhatIsLost(t *testing.T) {
	taken := time.Now().Add(-2 * time.Hour)
	b := &api.Backup{Subject: "shop/data", TakenAt: timestamppb.New(taken)}
	until := timestamppb.New(taken.Add(95 * time.Minute))
	row := &api.Volume{Operation: &api.VolumeOperation{Kind: api.OperationRestore}}
	move := &api.VolumeMove{Slots: []string{"shop/db.1"}, Volumes: []*api.VolumeStatus{{Row: row}}}
	for want, v := range map[string]*api.RestoredVolume{
		"1h35m of writes":                 {Id: "shop/data", Backup: b, WrittenUntil: until},
		"all data that shop/copy has now": {Id: "shop/copy", Backup: b, WrittenUntil: until},
		"nothing":                         {Id: "shop/copy", Backup: b},
	} {
		require.Contains(t, RestoreLoss(v, move), want)
	}
	v := &api.RestoredVolume{Id: "shop/data", Backup: b, WrittenUntil: until}
	require.Contains(t, RestoreLoss(v, move), "so far, and all that follow until the tasks stop")
	move.Volumes[0].Row.Operation.Kind = api.OperationRecover
	require.Contains(t, RestoreLoss(v, move), "1h35m of writes: all since the backup, until")
	require.Contains(t, RestoreLoss(v, move), "still runs, also all that clients have written there since")
	move.Volumes[0].Row.Missing = true
	require.NotContains(t, RestoreLoss(v, move), "still runs", "the node is up, and has lost the data")
}

func TestTasksThatDoNotServeAfterARestore(t *testing.T) {
	task := func(attempt uint64, id string, state api.TaskState) *api.Task {
		ready := state == api.TaskState_TASK_STATE_RUNNING
		return &api.Task{Id: id, SlotId: "db.1", Attempt: attempt, Status: &api.TaskStatus{State: state, Ready: ready}}
	}
	failed := task(1, "#1", api.TaskState_TASK_STATE_FAILED)
	starting, ready := task(2, "#2", api.TaskState_TASK_STATE_STARTING), task(2, "#2", api.TaskState_TASK_STATE_RUNNING)
	for name, test := range map[string]struct {
		tasks, earlier []*api.Task
		problem, fails bool
	}{
		"stopped stack":    {},
		"serves":           {tasks: []*api.Task{failed, ready}},
		"failed before it": {[]*api.Task{failed, starting}, []*api.Task{failed}, true, false},
		"fails again":      {[]*api.Task{failed, starting}, nil, true, true},
		"has given up":     {[]*api.Task{failed}, []*api.Task{failed}, true, true},
	} {
		problem, fails := notServing(test.tasks, test.earlier, []string{"db.1"})
		require.Equal(t, [2]bool{test.problem, test.fails}, [2]bool{problem != "", fails}, name)
	}
}

func TestPlanOfAReplay(t *testing.T) {
	promised := timestamppb.New(time.Now().Add(-time.Hour))
	v := &api.RestoredVolume{
		Id: "shop/db", Backup: &api.Backup{Subject: "shop/log", TakenAt: promised},
		Replay:       &api.Replay{History: "shop/log", Promised: promised, Captures: true},
		WrittenUntil: timestamppb.New(promised.AsTime().Add(12100 * time.Millisecond)),
	}
	row := &api.Volume{Id: v.Id, Exists: true, Operation: &api.VolumeOperation{Kind: api.OperationRecover}}
	plan := &api.VolumeRestore{
		Move:    &api.VolumeMove{To: "n1", Slots: []string{"shop/db.1"}, Volumes: []*api.VolumeStatus{{Row: row}}},
		Volumes: []*api.RestoredVolume{v}, Pauses: []string{"shop/web"},
	}
	text := RestorePlan(plan)
	require.Contains(t, text, "Volume shop/db on n1 is replayed from its archive shop/log")
	require.Contains(t, text, "at most 13s of writes")
	require.NotContains(t, text, "undelete", "the old data is on a dead node")

	v.WrittenUntil = promised
	require.Contains(t, RestorePlan(plan), "only writes after", "it never promises that nothing is lost")

	row.Operation = &api.VolumeOperation{Kind: api.OperationRestore, OfStack: true}
	v.Replay.Until = promised
	text = RestorePlan(plan)
	require.Contains(t, text, "up to   "+zonedTime(promised)+"\n")
	require.Contains(t, text, "start again: shop/web.")
	require.Contains(t, text, "`orch volume undelete shop` reverses all of it")
}

func TestAnArchiveLosesNoWrites(t *testing.T) {
	v := &api.RestoredVolume{
		Id: "shop/log", WrittenUntil: &timestamppb.Timestamp{Seconds: 120},
		Backup: &api.Backup{Subject: "shop/log", TakenAt: &timestamppb.Timestamp{}},
	}
	row := &api.Volume{Operation: &api.VolumeOperation{Kind: api.OperationRecover}}
	loss := RestoreLoss(v, &api.VolumeMove{Volumes: []*api.VolumeStatus{{Id: v.Id, Row: row, HistoryOf: "shop/db"}}})
	require.Contains(t, loss, "2m of the history of shop/db")
	require.NotContains(t, loss, "writes")
}
