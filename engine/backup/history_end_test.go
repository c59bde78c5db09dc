package backup_test

import (
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/backup"
)

// The tests in this file are about times after the end of a span, which may have commits beyond the end that it names.

func restoreTo(at time.Time) *api.RestoreVolumeRequest {
	return &api.RestoreVolumeRequest{Volume: "app", At: timestamppb.New(at)}
}

// requireReplay checks that a plan gets all that a span has up to a time, and only promises the span's end.
func requireReplay(t *testing.T, plan *backup.Restoration, s *api.HistorySpan, until time.Time) {
	t.Helper()
	replay := plan.Volumes[0].Replay
	require.Equal(t, s.Id, replay.GetSpan())
	require.Equal(t, until.UTC(), replay.Until.AsTime())
	require.Equal(t, s.To.AsTime(), replay.Promised.AsTime())
}

func TestATimeJustAfterASpanGetsItsLastCommits(t *testing.T) {
	w := journaledBlog(t)
	old := w.spanAgo("old", 60, 40)
	at := old.To.AsTime().Add(3 * time.Second)
	for _, spans := range [][]*api.HistorySpan{{old}, {old, w.spanAgo("new", 30, 0)}} {
		plan := w.accepted(w.planWithSpans(restoreTo(at), spans...))
		requireReplay(t, plan, old, at)
		require.Contains(t, plan.Warnings[0], "only known to reach")
	}
}

func TestTheAdviceForAGapKeepsTheLastCommits(t *testing.T) {
	w := journaledBlog(t)
	old, next := w.spanAgo("old", 60, 40), w.spanAgo("new", 30, 0)
	_, err := w.planWithSpans(restoreTo(w.minutesAgo(35).AsTime()), old, next)
	require.Error(t, err)
	advised, err := time.Parse(time.RFC3339, regexp.MustCompile("`--at (.*?)`").FindStringSubmatch(err.Error())[1])
	require.NoError(t, err)
	require.Greater(t, advised.Sub(old.To.AsTime()), 5*time.Second)
	requireReplay(t, w.accepted(w.planWithSpans(restoreTo(advised), old, next)), old, advised)
}

func TestATimeDuringAnOutageGetsAllThatTheRecoveryGot(t *testing.T) {
	w := journaledBlog(t)
	old := w.spanAgo("old", 80, 0)
	w.loseNodesOf(data)
	w.pass(5 * time.Minute)
	at := w.minutesAgo(2).AsTime()
	w.accepted(w.Restore(recoveryOf(data)))
	w.pass(5 * time.Minute)
	requireReplay(t, w.accepted(w.planWithSpans(restoreTo(at), old, w.spanAgo("new", 3, 0))), old, at)
}

func TestATimeDuringAnOutageIsStillAcceptedAfterAnotherRestore(t *testing.T) {
	w := journaledBlog(t)
	old := w.spanAgo("old", 80, 0)
	w.loseNodesOf(data)
	w.pass(5 * time.Minute)
	at := w.minutesAgo(2).AsTime()
	w.accepted(w.Restore(recoveryOf(data)))
	w.pass(5 * time.Minute)
	recovered := w.spanAgo("recovered", 3, 0)
	w.accepted(w.Restore(&api.RestoreVolumeRequest{Volume: data}))
	w.pass(5 * time.Minute)
	plan := w.accepted(w.planWithSpans(restoreTo(at), old, recovered, w.spanAgo("new", 3, 0)))
	requireReplay(t, plan, old, at)
}

func TestTheAdviceForAGapNamesATimeForADumpWithinIt(t *testing.T) {
	w := journaledBlog(t)
	dump := w.backUpAlone(data)
	w.redateNewest(data, dump.TakenAt.AsTime().Truncate(time.Second).Add(400*time.Millisecond))
	_, err := w.planInGap(restoreTo(dump.TakenAt.AsTime().Truncate(time.Second)))
	require.Error(t, err)
	advice := regexp.MustCompile("within the gap with `--at (.*?)`").FindStringSubmatch(err.Error())
	require.NotNil(t, advice, err)
	advised, err := time.Parse(time.RFC3339, advice[1])
	require.NoError(t, err)
	require.Equal(t, dump.Id, w.accepted(w.planInGap(restoreTo(advised))).Volumes[0].Backup.Id)
}

func TestAReplayStopsAtATimeThatPassesBeforeTheCapture(t *testing.T) {
	w := journaledBlog(t)
	growing := w.spanAgo("s", 80, 0)
	at := w.Now.Add(15 * time.Second)
	requireReplay(t, w.accepted(w.planWithSpans(restoreTo(at), growing)), growing, at)
}

func TestFilesAreNoOlderThanTheLastCommitsOfASpan(t *testing.T) {
	w := journaledBlog(t)
	old := w.spanAgo("old", 60, 10)
	w.redateNewest(uploads, old.To.AsTime().Add(time.Second))
	plan := w.accepted(w.planWithSpans(restoreTo(old.To.AsTime().Add(3*time.Second)), old, w.spanAgo("new", 5, 0)))
	require.Regexp(t, "app/uploads keeps its present data", plan.Warnings)
}

func TestAFutureTimeIsNamedWhenTheDatabaseGetsADump(t *testing.T) {
	w := journaledBlog(t)
	plan := w.accepted(w.planWithSpans(restoreTo(w.Now.Add(time.Hour))))
	require.Nil(t, plan.Volumes[0].Replay)
	require.Regexp(t, "is in the future", plan.Warnings)
}
