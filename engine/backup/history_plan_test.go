package backup_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/simulate"
	"orch/engine/volume"
)

// journaledBlog returns a world in which the database, its history and the uploads have each run on their own node for
// 82 minutes. A fourth node is free.
func journaledBlog(t *testing.T, edits ...func(*api.StackSpec)) world {
	w, s := newWorld(t), blog(time.Hour)
	w.must(w.NodeUp(&api.Node{Id: "c"}))
	svc, vol := proto.CloneOf(s.Services[0]), proto.CloneOf(s.Volumes[0])
	svc.Name, svc.Task.Mounts[0].Source = "journal", "journal"
	vol.Name, vol.Backup.Service, vol.Backup.Every = "journal", "journal", simulate.Duration(2*time.Minute)
	vol.History = &api.HistorySpec{Of: "data", Spans: []string{"spans"}, Replay: []string{"replay"}}
	s.Services, s.Volumes = append(s.Services, svc), append(s.Volumes, vol)
	for _, edit := range edits {
		edit(s)
	}
	w.run(s)
	w.pass(80 * time.Minute)
	w.must(w.NodeUp(&api.Node{Id: "d"}))
	return w
}

func (w world) loseNodesOf(ids ...string) {
	for _, id := range ids {
		for _, row := range w.view().Copies(id) {
			if !row.InTrash() {
				w.must(w.NodeDown(row.NodeId))
			}
		}
	}
}

func (w world) minutesAgo(n int) *timestamppb.Timestamp {
	return timestamppb.New(w.Now.Add(-time.Duration(n) * time.Minute))
}

func (w world) spanAgo(id string, from, to int) *api.HistorySpan {
	return &api.HistorySpan{Id: id, From: w.minutesAgo(from), To: w.minutesAgo(to)}
}

func (w world) planWithSpans(r *api.RestoreVolumeRequest, spans ...*api.HistorySpan) (*backup.Restoration, error) {
	found := backup.Findings{Spans: map[string][]*api.HistorySpan{journal: spans}}
	return backup.RestoreWith(w.view(), r, found, "op", "ann", w.Now)
}

func (w world) accepted(plan *backup.Restoration, err error) *backup.Restoration {
	w.Helper()
	w.must(err)
	return plan
}

func recoveryOf(id string) *api.RestoreVolumeRequest {
	return &api.RestoreVolumeRequest{Volume: id, Recover: true}
}

func TestOnlyItsOwnNameTakesAHistoryBack(t *testing.T) {
	w := journaledBlog(t)
	for _, at := range []*timestamppb.Timestamp{nil, w.minutesAgo(30)} {
		chosen, _ := w.plan(&api.RestoreVolumeRequest{Volume: "app", At: at})
		require.NotContains(t, chosen, journal)
	}
	_, warnings := w.plan(&api.RestoreVolumeRequest{Volume: journal})
	require.Contains(t, warnings[0], "is the history of app/data, and loses")
	_, warnings = w.plan(&api.RestoreVolumeRequest{Volume: data})
	require.Contains(t, warnings[0], "`orch volume restore app --at TIME`")

	w.loseNodesOf(journal)
	ofNode := recoveryOf(journal)
	ofNode.From, ofNode.At = w.view().Copies(journal)[0].NodeName, w.minutesAgo(30)
	chosen, warnings := w.plan(ofNode)
	require.Equal(t, backup.Unexpired(w.view(), journal)[0].Id, chosen[journal].Id)
	require.Empty(t, warnings)
}

func TestANewerDumpComesWithTheAnswerToTheArchivesAlarm(t *testing.T) {
	var archive *api.ServiceSpec
	w := journaledBlog(t, func(s *api.StackSpec) {
		s.Volumes[len(s.Volumes)-1].History = nil
		archive = s.Services[len(s.Services)-1]
		archive.Name = s.Services[0].Name + "-archive"
		archive.Task.Command = []string{"sh", "/opt/orch/archive/receive.sh"}
		archive.Task.Env = map[string]string{"ORCH_PG_ARCHIVE": archive.Task.Mounts[0].Target}
		s.Volumes[len(s.Volumes)-1].Backup.Service = archive.Name
	})
	w.loseNodesOf(data)
	w.pass(time.Minute)
	plan := w.accepted(w.planWithSpans(recoveryOf(data), w.spanAgo("s", 80, 50)))
	require.Contains(t, strings.Join(plan.Warnings, "\n"), "run `orch exec app/"+archive.Name+" pitr dismiss`")
}

func TestARecoveryReplaysToTheEnd(t *testing.T) {
	w := journaledBlog(t)
	w.loseNodesOf(data)
	w.pass(time.Minute)
	r := recoveryOf(data)
	_, err := w.planWithSpans(r, w.spanAgo("s", 80, 0))
	require.ErrorContains(t, err, "still writes")

	plan := w.accepted(w.planWithSpans(r, w.spanAgo("s", 80, 50)))
	require.Nil(t, plan.Volumes[0].Replay)
	require.Contains(t, plan.Warnings[0], "the backup is newer")

	plan = w.accepted(w.planWithSpans(r, w.spanAgo("s", 80, 3)))
	require.Equal(t, w.minutesAgo(3).AsTime(), plan.Volumes[0].Backup.TakenAt.AsTime())
	require.Empty(t, plan.Warnings)

	r.Expected = []string{plan.Volumes[0].Backup.Id}
	_, err = w.planWithSpans(r, w.spanAgo("s", 80, 4))
	require.ErrorContains(t, err, "changed since the plan")
	require.NotNil(t, w.accepted(w.Restore(r)).Change)
	require.Nil(t, w.accepted(w.Restore(r)).Change, "a repeated command follows")
	w.pass(5 * time.Minute)
	require.NotNil(t, w.view().Copies(data)[0].Origin.GetReplay())
}

func TestARecoveryNeedsNoEarlierBackup(t *testing.T) {
	w := journaledBlog(t)
	w.loseNodesOf(data)
	for _, id := range []string{data, journal} {
		for _, b := range backup.Unexpired(w.view(), id) {
			w.must(w.ChangeBackups(backup.Delete(w.view(), id, []string{b.Id}, w.Now)))
		}
	}
	_, err := w.planWithSpans(recoveryOf(data))
	require.ErrorContains(t, err, "no suitable backup")
	require.True(t, w.accepted(w.Restore(recoveryOf(data))).Volumes[0].Replay.Captures)
	w.pass(5 * time.Minute)
	require.NotNil(t, w.view().Copies(data)[0].Origin.GetReplay())
}

func TestALostHistoryIsReplayedFromItsBackup(t *testing.T) {
	w := journaledBlog(t)
	w.loseNodesOf(data, journal, uploads)
	w.accepted(w.Restore(recoveryOf(journal)))
	plan := w.accepted(w.Restore(recoveryOf(data)))
	require.WithinDuration(t, w.Now, plan.Volumes[0].Replay.Promised.AsTime(), 3*time.Minute)
	require.Contains(t, plan.Warnings[0], "estimated")
	require.Contains(t, plan.Warnings[1], "files that are missing")
	require.Contains(t, plan.Warnings[2], "app/data and its history app/journal will both be on node d")
	require.Equal(t, plan.Warnings[1:2], w.accepted(w.Restore(recoveryOf(uploads))).Warnings)
	w.pass(5 * time.Minute)
	require.NotNil(t, w.view().Copies(data)[0].Origin.GetReplay())
}

func TestAStackGoesToATime(t *testing.T) {
	w := journaledBlog(t)
	planAt := func(minutes int) (*backup.Restoration, error) {
		r := &api.RestoreVolumeRequest{Volume: "app", At: w.minutesAgo(minutes)}
		return w.planWithSpans(r, w.spanAgo("old", 60, 40), w.spanAgo("new", 30, 0))
	}
	for minutes, want := range map[int]struct{ span, warning string }{
		-60: {"new", "in the future"},
		0:   {"new", "app/uploads keeps its present data"},
		5:   {"new", "| orch exec -i app/web tar -x --skip-old-files -C /d`"},
		6:   {"new", "| orch cp -a - app/web:/d`"},
		50:  {"old", "app/uploads gets its first backup after"},
		70:  {"", "hasn't confirmed that it has the time"},
	} {
		plan := w.accepted(planAt(minutes))
		require.Equal(t, want.span, plan.Volumes[0].Replay.Span)
		require.Equal(t, w.minutesAgo(max(minutes, 0)).AsTime(), plan.Volumes[0].Replay.Promised.AsTime())
		require.Contains(t, strings.Join(plan.Warnings, "\n"), want.warning)
	}
	_, err := planAt(35)
	require.ErrorContains(t, err, "isn't known to have the times between")
	_, err = planAt(100)
	require.ErrorContains(t, err, "no suitable backup")

	fuller := proto.CloneOf(backup.Unexpired(w.view(), uploads)[1])
	fuller.Files += 1000
	w.must(w.ChangeBackups(&api.ChangeBackups{Put: []*api.Backup{fuller}}, nil))
	plan := w.accepted(planAt(50))
	require.Equal(t, fuller.Id, plan.Volumes[1].Backup.Id, "files were deleted since")

	w.must(w.ChangeBackups(plan.Changes(), nil))
	require.Nil(t, w.accepted(planAt(50)).Change)
	_, err = planAt(51)
	require.ErrorContains(t, err, "in progress")
}

func TestDiscardedSpansAreNotRecovered(t *testing.T) {
	restored := func(t *testing.T) (world, *api.Replay) {
		w := journaledBlog(t)
		plan := w.accepted(w.Restore(&api.RestoreVolumeRequest{Volume: "app", At: w.minutesAgo(30)}))
		w.pass(10 * time.Minute)
		return w, plan.Volumes[0].Replay
	}
	t.Run("after a restore", func(t *testing.T) {
		w, first := restored(t)
		w.loseNodesOf(data)
		sinceRestore := backup.Unexpired(w.view(), data)[0]
		w.must(w.ChangeBackups(backup.Delete(w.view(), data, []string{sinceRestore.Id}, w.Now)))
		plan := w.accepted(w.planWithSpans(recoveryOf(data), w.spanAgo(first.Span, 90, 10)))
		require.Equal(t, first.Until.AsTime(), plan.Volumes[0].Replay.GetUntil().AsTime())
	})
	t.Run("after an undelete", func(t *testing.T) {
		w, _ := restored(t)
		w.must(w.Act(volume.Undelete, &api.VolumeRequest{Volume: "app"}))
		w.loseNodesOf(data)
		plan := w.accepted(w.planWithSpans(recoveryOf(data),
			w.spanAgo("before-a-gap", 90, 20), w.spanAgo("kept", 18, 10), w.spanAgo("undone", 8, 0)))
		require.Equal(t, "kept", plan.Volumes[0].Replay.GetSpan())
	})
}

func TestLostFilesNameTheirPeriod(t *testing.T) {
	for _, wasRecovered := range []bool{false, true} {
		w := newWorld(t)
		w.run(blog(time.Hour))
		w.must(w.NodeUp(&api.Node{Id: "c"}))
		if wasRecovered {
			w.loseNodesOf(data)
			w.accepted(w.Restore(&api.RestoreVolumeRequest{Volume: data, Recover: true, Node: "c"}))
		}
		w.pass(30 * time.Minute)
		w.loseNodesOf(uploads)
		w.pass(10 * time.Minute)
		_, warnings := w.plan(recoveryOf(uploads))
		require.Len(t, warnings, 1)
		require.Regexp(t, "^app/data keeps its data, .* written to app/uploads in the 31m5.s from", warnings[0])
		require.NotContains(t, warnings[0], "volume restore")
	}
}

func TestARecoveryLearnsWhereALostHistoryEnds(t *testing.T) {
	for _, hasNewerDump := range []bool{false, true} {
		w := journaledBlog(t)
		stoppedAt := w.Now
		w.StallHistories()
		w.pass(10 * time.Minute)
		if hasNewerDump {
			w.pass(time.Hour)
		}
		w.loseNodesOf(data, journal)
		w.accepted(w.Restore(recoveryOf(data)))
		w.accepted(w.Restore(recoveryOf(journal)))
		w.Hold("app/journal", api.TaskState_TASK_STATE_STARTING)
		w.pass(2 * time.Minute)
		require.Equal(t, api.OutcomeFailed, w.view().Copies(data)[0].Operation.Outcome)

		// The history doesn't respond, as when its service waits for the database.
		plan := w.accepted(backup.Restore(w.view(), recoveryOf(data), "again", "ann", w.Now))
		if hasNewerDump {
			require.Contains(t, plan.Warnings[0], "the backup is newer")
		} else {
			require.Equal(t, stoppedAt.UTC(), plan.Volumes[0].Replay.Promised.AsTime())
		}
		w.must(w.ChangeBackups(plan.Changes(), nil))
		w.pass(5 * time.Minute)
		require.NotNil(t, w.view().Copies(data)[0].Origin)
	}
}

// editNewest changes a volume's newest backup, and returns it.
func (w world) editNewest(id string, edit func(*api.Backup)) *api.Backup {
	b := proto.CloneOf(backup.Unexpired(w.view(), id)[0])
	edit(b)
	w.must(w.ChangeBackups(&api.ChangeBackups{Put: []*api.Backup{b}}, nil))
	return b
}

func (w world) redateNewest(id string, at time.Time) *api.Backup {
	return w.editNewest(id, func(b *api.Backup) { b.TakenAt = timestamppb.New(at) })
}

// withSlowBackupOfLostHistory returns a world without the history's node, and when its last backup began. That backup
// was read for 20 seconds.
func withSlowBackupOfLostHistory(t *testing.T) (world, time.Time) {
	w := journaledBlog(t)
	w.loseNodesOf(journal)
	w.pass(time.Minute)
	b := w.editNewest(journal, func(b *api.Backup) {
		b.Spec.Consistency = api.ConsistencyLive
		b.Took = simulate.Duration(20 * time.Second)
	})
	return w, b.TakenAt.AsTime()
}

func TestADumpOnlyBeatsTheBackupOfAHistoryIfItIsSureToBeNewer(t *testing.T) {
	w, began := withSlowBackupOfLostHistory(t)
	w.loseNodesOf(data)
	for lead, isReplayed := range map[time.Duration]bool{
		-time.Second: true, 10 * time.Second: true, 21 * time.Second: false,
	} {
		dump := w.redateNewest(data, began.Add(lead))
		planned := w.accepted(backup.Restore(w.view(), recoveryOf(data), "op", "ann", w.Now)).Volumes[0]
		require.Equal(t, isReplayed, planned.Replay != nil, lead)
		require.Equal(t, dump.TakenAt.AsTime(), planned.Backup.TakenAt.AsTime(), "no plan has less than the dump")
	}
}

func TestAReplayStopsAtATimeDuringTheBackupOfItsHistory(t *testing.T) {
	w, began := withSlowBackupOfLostHistory(t)
	r := &api.RestoreVolumeRequest{Volume: "app", At: timestamppb.New(began.Add(10 * time.Second))}
	plan := w.accepted(backup.Restore(w.view(), r, "op", "ann", w.Now))
	require.NotNil(t, plan.Volumes[0].Replay.GetUntil())
}

func TestADumpJustAfterASpanOnlyWinsOnceTheReplayHasFallenShort(t *testing.T) {
	w := journaledBlog(t)
	stalledAt := w.Now
	w.StallHistories()
	w.pass(5 * time.Second)
	w.loseNodesOf(data)
	dump := w.redateNewest(data, stalledAt.Add(2*time.Second))
	w.pass(10 * time.Minute)
	require.NotNil(t, w.accepted(w.Restore(recoveryOf(data))).Volumes[0].Replay)
	w.pass(2 * time.Minute)
	require.Equal(t, dump.Id, w.accepted(w.Restore(recoveryOf(data))).Volumes[0].Backup.Id)
}

func TestAHistoryThatIsBehindIsNotReplayedPastTheTime(t *testing.T) {
	w := journaledBlog(t)
	behind := w.spanAgo("s", 80, 5) // it catches up before the capture
	r := &api.RestoreVolumeRequest{Volume: "app", At: w.minutesAgo(2)}
	plan := w.accepted(w.planWithSpans(r, behind))
	require.Contains(t, plan.Warnings[0], "only known to reach")
	require.NotNil(t, plan.Volumes[0].Replay.Until)
	require.WithinDuration(t, behind.To.AsTime(), plan.Volumes[0].Replay.Until.AsTime(), 10*time.Second)

	// Nothing more can arrive from a lost database, so all of its last commits count.
	w.loseNodesOf(data)
	r = recoveryOf(data)
	r.At = w.minutesAgo(2)
	require.Nil(t, w.accepted(w.planWithSpans(r, behind)).Volumes[0].Replay.Until)
}

func TestATimeBeforeARestoreGetsAllThatALostHistoryHas(t *testing.T) {
	w := journaledBlog(t)
	w.loseNodesOf(journal)
	lastBackup := backup.Unexpired(w.view(), journal)[0]
	w.pass(10 * time.Minute)
	r := &api.RestoreVolumeRequest{Volume: "app", At: w.minutesAgo(5)}
	w.accepted(w.Restore(&api.RestoreVolumeRequest{Volume: "app", At: w.minutesAgo(25)})) // too early
	w.pass(10 * time.Minute)
	planned := w.accepted(w.Restore(r)).Volumes[0]
	require.WithinDuration(t, lastBackup.TakenAt.AsTime(), planned.Backup.TakenAt.AsTime(), time.Minute)
	w.pass(10 * time.Minute)
	require.Equal(t, api.OutcomeSucceeded, w.view().CopyOn(data, planned.Node).Operation.Outcome)
}

func TestFilesThatGetTheSameBackupForAnotherTimeAreNotSaidToRepeatIt(t *testing.T) {
	w := journaledBlog(t)
	r := &api.RestoreVolumeRequest{Volume: "app", At: w.minutesAgo(40)}
	w.accepted(w.Restore(&api.RestoreVolumeRequest{Volume: "app", At: w.minutesAgo(50)}))
	w.pass(5 * time.Minute)
	warnings := w.accepted(w.planWithSpans(r, w.spanAgo("s", 80, 5))).Warnings
	require.NotRegexp(t, "to this time", warnings)
	require.Regexp(t, "app/uploads was already restored from this backup", warnings)
}
