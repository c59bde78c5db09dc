package backup_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/backup"
)

func TestNothingStopsWhileTheTargetIsDown(t *testing.T) {
	w := newWorld(t)
	w.TargetFault("offsite", "down")
	s, b := hourly()
	b.Consistency = api.ConsistencyStop
	w.run(s)
	w.pass(3 * time.Hour)
	require.Len(t, w.view().TasksOf("app/db"), 1)
	require.Contains(t, w.status().Problem, "the last run failed: down")
}

func TestAHiddenVolumeIsOnlyRestoredOnItsNode(t *testing.T) {
	w := newWorld(t)
	s, _ := hourly()
	w.run(s)
	restore := func(imageVolume, node string) error {
		st := proto.CloneOf(w.view().Task("app/db.1#1").Status)
		st.ImageVolumes = []string{imageVolume}
		reports := &api.Reports{Reports: []*api.ReportStatus{{NodeId: "a", Statuses: []*api.TaskStatus{st}}}}
		_, err := w.Propose(&api.Command{Kind: &api.Command_Reports{Reports: reports}})
		w.must(err)
		_, err = backup.Restore(w.view(), &api.RestoreVolumeRequest{Volume: data, Node: node}, "op", "admin", w.Now)
		return err
	}
	w.must(restore("/data", "b"))
	w.must(restore("/d/data", "a"))
	require.ErrorContains(t, restore("/d/data", "b"), "VOLUME /d/data hides")
}
