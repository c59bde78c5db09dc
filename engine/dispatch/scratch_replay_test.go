package dispatch

import (
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
)

func TestAReplayRunsInACopyOfTheHistorysTask(t *testing.T) {
	w := simtest.New()
	require.NoError(t, w.NodeUp(&api.Node{Id: "a", Name: "a"}))
	history := &api.HistorySpec{Of: "data", Spans: []string{"spans"}, Replay: []string{"replay", "all"}}
	files := dumpBy("archive", "")
	files.Consistency, files.Dump, files.Restore = api.ConsistencyLive, nil, nil
	source := database("s", "archive", "pg:1", "/log", &api.VolumeSpec{Name: "log", History: history, Backup: files})
	db := database("s", "db", "pg:2", "/db", &api.VolumeSpec{Name: "data", Backup: dumpBy("db", "load")}).Spec
	source.Spec.Services = append(source.Spec.Services, db.Services...)
	source.Spec.Volumes = append(source.Spec.Volumes, db.Volumes...)
	_, err := w.ApplySource(source, "run")
	require.NoError(t, err)
	order := func(agentSet uint32) (*api.BackupOrder, error) {
		require.NoError(t, w.NodeSet("a", &api.SetNode{Facts: &api.NodeFacts{CommandSet: agentSet}}))
		o := &api.BackupOrder{Run: &api.BackupRun{
			Subject: "s/log", Kind: api.RunRestore, VolumeKey: api.VolumeKey("s/data", 1), NodeId: "a", NodeName: "a",
			Backup: &api.Backup{}, Replay: &api.Replay{Span: "first", Until: timestamppb.New(time.UnixMicro(42))},
		}}
		open := func(_ string, sealed []byte) ([]byte, error) { return sealed, nil }
		return o, builder{w.State.View(), open, slog.New(slog.DiscardHandler)}.addScratchTasks(o)
	}

	o, err := order(state.ReplaysHistories)
	require.NoError(t, err)
	task := o.Job.Spec
	require.Equal(t, []string{"pg:1", "log"}, []string{task.Image, task.Mounts[0].Source})
	require.Equal(t, [][]string{{"replay"}, {"all"}}, [][]string{task.Entrypoint, task.Command})
	require.Equal(t, map[string]string{"PW": "s", api.EnvReplaySpan: "first", api.EnvReplayUntil: "42"}, task.Env)
	require.Empty(t, w.State.View().Service("s/archive").Spec.Task.Command, "the engine's own row was changed")

	_, err = order(state.ReplaysHistories - 1)
	require.ErrorContains(t, err, "can't replay a history")
}
