package backup_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/simulate"
	"orch/engine/state/phrase"
	"orch/engine/volume/operation"
)

const journal = "app/journal"

// newJournaledWorld returns a world in which the volume journal is the history of data, on another node.
func newJournaledWorld(t *testing.T) world {
	s, _ := hourly()
	other, copies := hourly()
	recorder := other.Services[0]
	recorder.Name = "recorder"
	recorder.Task.Mounts[0].Source = "journal"
	copies.Service = recorder.Name
	copies.Consistency = api.ConsistencyLive
	copies.Every = simulate.Duration(10 * time.Minute)
	s.Services = append(s.Services, recorder)
	s.Volumes = append(s.Volumes, &api.VolumeSpec{
		Name: "journal", Backup: copies,
		History: &api.HistorySpec{Of: "data", Spans: []string{"spans"}, Replay: []string{"replay"}},
	})
	w := newWorld(t)
	w.run(s)
	require.NotEqual(t, w.firstRow(data).NodeId, w.firstRow(journal).NodeId)
	return w
}

func (w world) firstRow(id string) *api.Volume { return w.view().Copies(id)[0] }

// captureAndReplay starts a replay that must reach further than any backup of the journal does.
func (w world) captureAndReplay() {
	promised := backup.Unexpired(w.view(), journal)[0].TakenAt.AsTime().Add(time.Second)
	started, err := operation.Restore(w.view(), operation.RestoreRequest{
		ID: "op", By: "ann", Volume: data, Row: w.firstRow(data),
		Content: operation.Content{
			Backup: &api.Backup{Subject: journal, Target: "offsite"},
			Replay: &api.Replay{History: journal, Captures: true, Promised: timestamppb.New(promised)},
		},
	}, w.Now)
	w.must(err)
	w.must(w.ChangeBackups(&api.ChangeBackups{Volumes: started.Change, PutRuns: started.Runs}, nil))
}

func (w world) requireReplayOutcome(outcome, reason string) {
	w.Helper()
	op := w.firstRow(data).Operation
	require.Equal(w, outcome, op.Outcome, phrase.Reason(op))
	require.Contains(w, phrase.Reason(op), reason)
}

func TestAReplayReadsItsCaptureAcrossChangesOfLeader(t *testing.T) {
	w := newJournaledWorld(t)
	w.captureAndReplay()
	require.Empty(t, w.view().BackupRunsAt(w.firstRow(data).NodeId))
	w.must(w.KillLeader())
	w.must(w.Settle())
	require.Nil(t, w.openRuns(api.RunBackup)[0].RepositoryCheck)
	w.must(w.KillLeader())
	w.pass(3 * time.Minute)

	w.requireReplayOutcome(api.OutcomeSucceeded, "")
	read := w.view().BackupRun(journal, "op-1").Backup
	require.Equal(t, "ann", read.By)
	require.True(t, proto.Equal(backup.Unexpired(w.view(), journal)[0], read))
	require.Equal(t, w.firstRow(data).Generation, backup.Unexpired(w.view(), data)[0].Generation,
		"the replayed data is backed up at once")
}

func TestACaptureOvertakesAScheduledBackupThatHangs(t *testing.T) {
	w := newJournaledWorld(t)
	w.TargetFault("offsite", simulate.Hangs)
	w.pass(10 * time.Minute)
	require.Len(t, w.openRuns(api.RunBackup), 1)
	w.TargetFault("offsite", "")
	w.captureAndReplay()
	w.pass(4 * time.Minute)
	w.requireReplayOutcome(api.OutcomeSucceeded, "")
	w.pass(10 * time.Minute)
	require.Empty(t, backup.Unexpired(w.view(), journal)[0].By, "the schedule goes on")
}

func TestACaptureNeedsNoRunningTask(t *testing.T) {
	w := newJournaledWorld(t)
	w.must(w.SetStack("app", "stop"))
	w.pass(time.Minute)
	w.captureAndReplay()
	w.pass(3 * time.Minute)
	w.requireReplayOutcome(api.OutcomeSucceeded, "")
}

func TestAFailedCaptureEndsItsRestore(t *testing.T) {
	for reason, fault := range map[string]func(world){
		"the disk is full": func(w world) { w.TargetFault("offsite", "the disk is full") },
		"is down":          func(w world) { w.must(w.NodeDown(w.firstRow(journal).NodeName)) },
		"bob":              func(w world) { w.must(w.ChangeBackups(backup.Cancel(w.view(), journal, "bob", w.Now))) },
	} {
		w := newJournaledWorld(t)
		w.captureAndReplay()
		w.must(w.Settle())
		fault(w)
		w.pass(2 * time.Minute)
		w.requireReplayOutcome(api.OutcomeFailed, reason)
		w.requireReplayOutcome(api.OutcomeFailed, `cannot back up its history "app/journal"`)
		w.requireReplayOutcome(api.OutcomeFailed, "; fix that, and try again; every way back needs the backup target")
		w.requireReplayOutcome(api.OutcomeFailed, "--backup ID")
	}
}

func TestAHistoryIsReplayedWhileItIsBeingRecovered(t *testing.T) {
	w := newJournaledWorld(t)
	w.pass(10 * time.Minute)
	w.must(w.NodeUp(&api.Node{Id: "c"}))
	w.must(w.NodeDown("a"))
	w.must(w.NodeDown("b"))
	for _, id := range []string{journal, data} {
		_, err := w.Restore(&api.RestoreVolumeRequest{Volume: id, Recover: true})
		w.must(err)
	}
	w.pass(10 * time.Minute)
	w.requireReplayOutcome(api.OutcomeSucceeded, "")
	require.NotNil(t, w.firstRow(data).Origin.Replay)
	require.Equal(t, api.OutcomeSucceeded, w.firstRow(journal).Operation.Outcome)
}
