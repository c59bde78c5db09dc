package operation_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/verdict"
	"orch/engine/volume/operation"
)

func after(name, condition string) func(*api.ServiceSpec) {
	return func(s *api.ServiceSpec) {
		s.DependsOn = append(s.DependsOn, &api.Dependency{Service: name, Condition: condition})
	}
}

func once(s *api.ServiceSpec) { nightly(s); s.Job.Schedule = "" }

// newShop has a database with a history, and clients that don't name it as a dependency.
func newShop(t *testing.T, instances int32) *cluster {
	t.Helper()
	db := with(service("db", "data-${orch:task:slot}"), after("etcd", api.ConditionStarted))
	db.Replicas = instances
	archive := service("db-archive", "log") // as postgres() declares it
	archive.Task.Command = []string{"sh", "/opt/orch/archive/receive.sh"}
	archive.Task.Env = map[string]string{"ORCH_PG_ARCHIVE": "/mnt/0"}
	c := newCluster(t, db, service("etcd"), archive, service("worker"),
		with(with(service("migrate"), once), after("db", api.ConditionReady)),
		with(service("web", "files"), after("migrate", api.ConditionDone)),
		with(service("report"), nightly),
	).withBackups()
	c.setNode(&api.SetNode{Id: "n2", Availability: api.NodeDrain}) // so that web starts on n1 too
	c.setNode(&api.SetNode{Id: "n3", Availability: api.NodeDrain})
	c.report("migrate.1#1", api.TaskState_TASK_STATE_COMPLETE)
	c.must(c.Advance(time.Minute))
	c.setNode(&api.SetNode{Id: "n2", Availability: api.NodeActive})
	return c
}

func (c *cluster) askShopReplay() (*operation.Started, error) {
	id := fmt.Sprint("op", c.Entries)
	replay := &api.Replay{History: "shop/log", Promised: timestamppb.New(c.Now)}
	database := operation.Content{Backup: c.backupOf(c.row("log")), Replay: replay}
	files := operation.Content{Backup: c.backupOf(c.row("files"))}
	return operation.RestoreStack(c.view(), []operation.RestoreRequest{
		{ID: id, Volume: "shop/data-1", Row: c.row("data-1"), Content: database},
		{ID: id, Volume: "shop/files", Row: c.row("files"), Content: files},
	}, c.Now)
}

// replayShop takes a restore of the stack to the step prepare.
func (c *cluster) replayShop() {
	c.t.Helper()
	c.start(c.askShopReplay())
	c.finishRuns(&api.BackupWork{Mark: "new", Replayed: &api.HistorySpan{Id: "1", To: timestamppb.New(c.Now)}})
	c.until(api.VolumePrepare)
}

// expectFree runs the loops, and compares the slots whose tasks are free to run.
func (c *cluster) expectFree(want string) {
	c.t.Helper()
	c.lead()
	var got []string
	for _, t := range c.view().Tasks() {
		if state.MayRun(t) && state.Wanted(t) {
			got = append(got, strings.TrimPrefix(t.SlotId, "shop/"))
		}
	}
	if strings.Join(got, " ") != want {
		c.t.Fatalf("%q may run, want %q\n%s", got, want, c.Show())
	}
}

func (c *cluster) runJob(name string) {
	c.t.Helper()
	start := &api.StartRun{ServiceId: "shop/" + name, By: "ann"}
	_, err := c.Propose(&api.Command{Kind: &api.Command_StartRun{StartRun: start}})
	c.must(err)
	c.lead()
}

const (
	neverPaused = "db-archive.1 etcd.1"
	onlyServers = "db-archive.1 db.1 db.2 db.3 etcd.1"
	wholeShop   = onlyServers + " web.1 worker.1"
)

func TestAReplayAndItsUndeletesPauseTheStack(t *testing.T) {
	c := newShop(t, 3)
	c.replayShop()
	if got := c.op().Pauses; !slices.Equal(got, []string{"shop/db", "shop/web", "shop/worker"}) {
		t.Fatalf("it pauses %q", got)
	}
	c.expectFree(wholeShop)
	c.obey()
	c.expectFree(onlyServers)
	c.obey()
	for attempt := 2; attempt <= 4; attempt++ {
		c.expectFree(neverPaused)
		c.obey()
		c.expectFree(onlyServers)
		c.report(fmt.Sprint("db.2#", attempt), running) // these two may still have the other data
		c.report(fmt.Sprint("db.3#", attempt), running)
		c.expectFree(onlyServers)
		c.obey()
		c.expectFree(wholeShop)
		c.obey()

		c.must(c.undelete("shop"))
		c.expectFree("db-archive.1 db.2 db.3 etcd.1")
		c.obey()
	}
	if run := c.view().Service("shop/migrate").Run; run.Number != 1 {
		t.Errorf("the migration has run again: %v", run)
	}
}

func TestAReplayWaitsForPausedServices(t *testing.T) {
	c := newShop(t, 1)
	c.replayShop()
	c.until(api.VolumeStart)
	c.obey()
	c.lead()
	c.report("web.1#2", running)
	c.Now = c.Now.Add(time.Minute)
	c.expectWait("shop/worker.1 isn't ready")
	c.until("")
	c.expectOutcome(api.OutcomeSucceeded, "")
}

func TestAPauseEndsIfThereIsNoCommit(t *testing.T) {
	for name, end := range map[string]func(*cluster){
		"overdue": func(c *cluster) { c.Now = c.op().Deadline.AsTime(); c.lead() },
		"cancelled": func(c *cluster) {
			change, err := operation.Cancel(c.view(), c.id, "ann", c.Now)
			c.must(err)
			c.change(&api.Changes{Volumes: change})
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newShop(t, 3)
			c.replayShop()
			c.until(api.VolumeStop)
			c.obey()
			c.expectFree(neverPaused)
			end(c)
			for range 3 {
				c.obey()
				c.lead()
			}
			c.expectFree(wholeShop)
		})
	}
}

func TestAPauseHasALimit(t *testing.T) {
	c := newShop(t, 1)
	c.replayShop()
	c.until(api.VolumeStart)
	c.Now = c.op().Deadline.AsTime()
	c.expectFree("db-archive.1 db.1 etcd.1 web.1 worker.1")
	c.expectOutcome(api.OutcomeFailed, "`orch volume undelete shop`")
}

func TestClientsNeverReachPeersWithTheReplacedData(t *testing.T) {
	c := newShop(t, 3)
	c.replayShop()
	c.until(api.VolumeStart)
	c.report("db.2#2", running)
	c.report("db.3#2", running)
	c.Now = c.Now.Add(time.Hour)
	c.expectFree(onlyServers)
	if why := phrase.Reason(c.view().Task("shop/worker.1#2").Wait); !strings.Contains(why, "undelete shop") {
		t.Errorf("the wait is %q", why)
	}
	c.reportUnready("db.1#2") // its peers are copying its data
	c.expectFree(onlyServers)
	c.Now = c.lead()
	c.expectFree(wholeShop)
}

func TestNoJobRunsAcrossASwitch(t *testing.T) {
	c := newShop(t, 3)
	c.runJob("report")
	c.replayShop()
	c.obey()
	c.expectWait("`orch job cancel shop/report`")
	c.report("report.1#1", api.TaskState_TASK_STATE_COMPLETE)
	c.until(api.VolumeStop)
	c.runJob("report")
	c.until(api.VolumeStart)
	c.expectFree(onlyServers)
	c.obey()
	c.expectFree(onlyServers + " report.1 web.1 worker.1")

	c.must(c.undelete("shop"))
	for range 5 {
		c.lead()
		c.obey()
	}
	c.expectFree(wholeShop)
	if run := c.view().Service("shop/report").Run; run.Outcome != api.OutcomeCancelled {
		t.Errorf("the run is %v", run)
	}
}

func TestAReplayStopsNothingThatItsNodeWouldKeepDown(t *testing.T) {
	for _, availability := range []string{api.NodeDrain, api.NodePause} {
		c := newShop(t, 3)
		c.setNode(&api.SetNode{Id: "n1", Availability: availability})
		_, err := c.askShopReplay()
		expectError(t, err, "`orch node activate n1`")
	}
}

func TestAPausedServiceHasNoFault(t *testing.T) {
	c := newShop(t, 1)
	expectPaused := func(cause string) {
		t.Helper()
		c.lead()
		status := verdict.NewJudge(c.view(), c.Now).Service(c.view().Service("shop/worker"))
		require.False(t, verdict.OfService(nil, status).HasFault(), "%v", status)
		require.Equal(t, cause, status.Health.Cause.GetCode(), "%v", status)
	}
	c.replayShop()
	c.until(api.VolumeStop)
	c.obey()
	expectPaused(api.CauseOperation)
	c.until(api.VolumeStart)
	expectPaused(api.CauseOperation)
	c.until("")

	c.must(c.undelete("shop"))
	c.lead()
	c.obey()
	expectPaused(api.CauseStarting)
}

func TestTheVerdictNamesTheTaskThatARestoreWaitsFor(t *testing.T) {
	c := newShop(t, 1)
	c.replayShop()
	c.until(api.VolumeStop)
	c.lead()
	change := verdict.NewJudge(c.view(), c.Now).Stack("shop").Change
	require.Contains(t, change.Cause.Text, "is waiting for shop/web.1 to stop")
}
