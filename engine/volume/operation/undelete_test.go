package operation_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/advice"
	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume"
	"orch/engine/volume/operation"
)

func (c *cluster) undelete(name string) error {
	c.t.Helper()
	change, err := volume.Undelete(c.view(), &api.VolumeRequest{Volume: name}, "ann", c.Now)
	if err == nil {
		c.change(&api.Changes{Volumes: change})
	}
	return err
}

func (c *cluster) reportUnready(task string) {
	c.t.Helper()
	now := timestamppb.New(c.Now)
	st := &api.TaskStatus{TaskId: "shop/" + task, State: running, StateSince: now, StartedAt: now, Message: "HTTP 500"}
	r := &api.ReportStatus{NodeId: c.view().Task(st.TaskId).GetNodeId(), Statuses: []*api.TaskStatus{st}}
	reports := &api.Reports{Reports: []*api.ReportStatus{r}}
	_, err := c.Propose(&api.Command{Kind: &api.Command_Reports{Reports: reports}})
	c.must(err)
}

func (c *cluster) expectWait(want string) {
	c.t.Helper()
	c.lead()
	if got := phrase.Reason(c.op().Wait); !strings.Contains(got, want) {
		c.t.Fatalf("in step %s, the wait is %q, want %q", c.op().Step, got, want)
	}
}

func TestARestoreCanBeReversedWhileItsTasksAreNotReady(t *testing.T) {
	web := with(service("web", "data"), after("db", api.ConditionReady))
	c := newCluster(t, service("db", "data"), web).withBackups()
	c.start(c.askRestore("shop/data", ""))
	c.until(api.VolumeStart)
	c.reportUnready("db.1#2")
	c.Now = c.lead()
	c.expectWait("shop/db.1 isn't ready: HTTP 500; to return")
	_, err := operation.Cancel(c.view(), c.id, "ann", c.Now)
	expectError(t, err, "`orch volume undelete shop/data --node n1 --generation 0`")

	c.must(c.undelete("shop"))
	c.expectOutcome(api.OutcomeCancelled, "ann has returned to the previous data")
	c.expectServing("n1", 0)
	c.expectTasks("db.1#3 on n1", "web.1#3 on n1")
	c.must(c.undelete("shop"))
	c.expectServing("n1", 1)
}

func TestARestoreNamesTheMigrationOnceThatCanRun(t *testing.T) {
	const advice = "HTTP 500; if the restored data needs a migration, run `orch job run shop/migrate`"
	c := newShop(t, 1)
	c.replayShop()
	c.until(api.VolumeStart)
	c.reportUnready("db.1#2")
	c.Now = c.lead()
	c.expectWait("shop/db.1 isn't ready: HTTP 500; to return to the previous data, run `orch volume undelete shop`")
	c.obey()
	c.lead()
	c.reportUnready("web.1#2")
	c.expectWait("shop/web.1 isn't ready: " + advice)
	c.runJob("migrate")
	c.expectFree("db-archive.1 db.1 etcd.1 migrate.1 web.1 worker.1")
	c.report("migrate.1#2", api.TaskState_TASK_STATE_COMPLETE)
	c.Now = c.lead()
	c.lead()
	c.expectOutcome(api.OutcomeFailed, advice)
}

func TestUndeleteOfAStackShortensNoHistory(t *testing.T) {
	c := newShop(t, 1)
	c.start(c.ask(operation.MoveRequest{Volume: "shop/log", To: "n2"}))
	c.until("")
	expectError(t, c.undelete("shop"), "to reverse it anyway, run `orch volume undelete shop/log --node n1`")

	c.start(c.askRestore("shop/log", ""))
	c.until("")
	expectError(t, c.undelete("shop"), "is a history")
}

func TestUndeleteOfAStackReturnsAHistoryThatWasRestoredWithIt(t *testing.T) {
	c := newShop(t, 1)
	var requests []operation.RestoreRequest // as an older orch made them
	for _, row := range []*api.Volume{c.row("data-1"), c.row("log")} {
		content := operation.Content{Backup: c.backupOf(row)}
		requests = append(requests, operation.RestoreRequest{ID: "old", Volume: row.Id, Row: row, Content: content})
	}
	c.start(operation.RestoreStack(c.view(), requests, c.Now))
	c.until("")
	c.must(c.undelete("shop"))
	if got := c.row("log").Generation; got != 0 {
		t.Errorf("the history has generation %d, want 0", got)
	}
}

func TestUndeleteOfAStackReversesAllRecoveriesFromANode(t *testing.T) {
	for gap, want := range map[time.Duration]string{time.Minute: "n1 n1 n2", 48 * time.Hour: "n2 n1 n2"} {
		c := newShop(t, 1)
		c.setNode(&api.SetNode{Id: "n1", Status: api.NodeDown})
		for _, name := range []string{"log", "data-1", "files"} {
			c.Now = c.Now.Add(gap)
			c.start(operation.Recover(c.view(), operation.RecoverRequest{
				ID: name, Row: c.row(name), Node: "n2",
				ContentOf: func(row *api.Volume) operation.Content {
					return operation.Content{Backup: c.backupOf(row)}
				},
			}, c.Now))
			c.until("")
		}
		c.setNode(&api.SetNode{Id: "n1", Status: api.NodeUp})
		plan, err := volume.Undelete(c.view(), &api.VolumeRequest{Volume: "shop"}, "ann", c.Now)
		c.must(err)
		warning := advice.On(c.view(), c.Now).UndeleteWarning(plan)
		if strings.Contains(warning, "`orch volume undelete shop/data-1 --node n1`") != (gap > time.Hour) {
			t.Errorf("after %s, the warning is %q", gap, warning)
		}
		for _, want := range []string{want, "n2 n2 n2"} {
			c.must(c.undelete("shop"))
			got := fmt.Sprintf("%s %s %s", c.row("data-1").NodeId, c.row("files").NodeId, c.row("log").NodeId)
			if got != want {
				t.Errorf("after %s, the volumes are on %s, want %s", gap, got, want)
			}
		}
	}
}

func TestAnUndeleteRestartsWhatHasGivenUpOnTheRestoredData(t *testing.T) {
	givesUp := func(s *api.ServiceSpec) { s.Restart = &api.RestartPolicy{Condition: api.RestartNone} }
	web := with(with(service("web"), givesUp), after("db", api.ConditionReady))
	c := newCluster(t, with(service("db", "data"), givesUp), web, with(service("other"), givesUp)).withBackups()
	c.start(c.askRestore("shop/data", ""))
	c.until(api.VolumeStart)
	for _, task := range []string{"db.1#2", "web.1#1", "other.1#1"} {
		c.report(task, api.TaskState_TASK_STATE_FAILED)
	}
	c.must(c.Advance(time.Minute))
	c.expectFree("")

	c.must(c.undelete("shop"))
	c.must(c.Advance(time.Second))
	c.expectFree("db.1 web.1")
	c.report("web.1#2", api.TaskState_TASK_STATE_FAILED)
	c.expectFree("db.1")
}

// Otherwise the next task would be reported with the error that the discarded data has caused.
func TestAnUndeleteEndsASeriesOfFailuresOnTheRestoredData(t *testing.T) {
	c := newShop(t, 1)
	c.replayShop()
	c.until("")
	latest := func() *api.Task { return state.Latest(c.view().TasksIn("shop/worker.1")) }
	for range 2 {
		c.report(strings.TrimPrefix(latest().Id, "shop/"), api.TaskState_TASK_STATE_FAILED)
		c.must(c.Advance(5 * time.Second))
		c.obey()
	}
	require.NotZero(t, latest().Failures)

	c.must(c.undelete("shop"))
	c.must(c.Advance(time.Second))
	c.obey()
	c.must(c.Advance(time.Second))
	require.Zero(t, latest().Failures)
}

func TestAnUndeleteIsInProgressUntilTheApplicationIsReady(t *testing.T) {
	c := newShop(t, 1)
	c.replayShop()
	c.until("")
	c.must(c.undelete("shop"))
	for range 10 {
		if c.view().CopyOn("shop/data-1", "n1").Pause != nil {
			c.obey()
		}
		c.lead()
	}
	require.Nil(t, c.view().CopyOn("shop/data-1", "n1").Pause)
	require.ErrorContains(t, c.undelete("shop"), "is in progress")

	c.obey()
	c.obey()
	require.NoError(t, c.undelete("shop"))
}

func TestAnUndeleteSaysWhatPostgresMayDo(t *testing.T) {
	for _, instances := range []int32{1, 3} {
		c := newShop(t, instances)
		c.replayShop()
		c.until("")
		plan, err := volume.Undelete(c.view(), &api.VolumeRequest{Volume: "shop"}, "ann", c.Now)
		c.must(err)
		warning := advice.On(c.view(), c.Now).UndeleteWarning(plan)
		require.Contains(t, warning, "`orch exec shop/db-archive pitr dismiss`")
		require.Equal(t, instances == 3, strings.Contains(warning, "`orch volume restore shop --at TIME`"), warning)
		require.Contains(t, warning, "since its data was last replaced goes to the trash")
		require.NotContains(t, warning, "applies a restore again")

		c.must(c.undelete("shop"))
		plan, err = volume.Undelete(c.view(), &api.VolumeRequest{Volume: "shop/data-1"}, "ann", c.Now)
		c.must(err)
		require.Contains(t, advice.On(c.view(), c.Now).UndeleteWarning(plan), "applies a restore again")
	}
}

func TestAWaitingRecoveryOnlyNamesItsCause(t *testing.T) {
	c := newCluster(t).withBackups()
	c.down("n1")
	c.control()
	c.start(c.askRecover("n2"))
	c.until(api.VolumeStart)
	c.reportUnready("db.1#2")
	c.Now = c.lead()
	c.lead()
	if got := phrase.Reason(c.op().Wait); got != "shop/db.1 isn't ready: HTTP 500" {
		t.Errorf("the wait is %q", got)
	}
}
