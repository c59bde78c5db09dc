package render

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/cmd/internal/term"
	"orch/engine/api"
)

// moving returns the status of a move from n1 to n2, whose pass has got through some of 100 MiB.
func moving(op *api.VolumeOperation, doneMiB uint64) *api.VolumeOperationStatus {
	op.Kind, op.Source, op.Target, op.Generation = api.OperationMove, "1", "2", 1
	v := &api.Volume{Id: "shop/data", Number: 1, Kind: api.VolumeManaged, NodeId: "1", NodeName: "n1", Operation: op}
	if op.Committed() {
		v.NodeId, v.NodeName, v.Generation = "2", "n2", 1
	}
	return &api.VolumeOperationStatus{
		Source: "n1", Target: "n2", Volumes: []*api.Volume{v},
		Progress: []*api.VolumeWork{{Key: v.Key(), Seq: op.Seq, Size: 100 << 20, Done: doneMiB << 20}},
	}
}

// Without a terminal, a move has a line for each step, and one every 10 seconds while a step lasts.
func TestProgressOfAMove(t *testing.T) {
	var out strings.Builder
	p, start := &volumeProgress{Painter: term.NewPainter(&out), out: &out}, time.Unix(1e9, 0)
	at := func(second int, op *api.VolumeOperation, doneMiB uint64) {
		p.status(moving(op, doneMiB), start.Add(time.Duration(second)*time.Second))
	}
	at(0, &api.VolumeOperation{Step: api.VolumeCheck, Seq: 1}, 0)
	for second := range 25 {
		at(second, &api.VolumeOperation{Step: api.VolumeCopy, Seq: 2}, uint64(4*second))
	}
	retried := moving(&api.VolumeOperation{Step: api.VolumeCopy, Seq: 2}, 96)
	retried.Progress[0].Error = "n1 is unreachable"
	p.status(retried, start.Add(24*time.Second))
	at(25, &api.VolumeOperation{Step: api.VolumeCopy, Seq: 3, Passes: []*api.VolumeWork{{}}}, 0)
	for second := 26; second < 60; second++ {
		at(second, &api.VolumeOperation{
			Step: api.VolumeCopy, Seq: uint64(second), Passes: []*api.VolumeWork{{}},
			Wait: &api.Wait{Reason: "too long"},
		}, 50)
	}
	at(60, &api.VolumeOperation{Step: api.VolumeStop, Seq: 60}, 0)
	require.NoError(t, p.end(moving(&api.VolumeOperation{
		Step: api.VolumeMonitor, Outcome: api.OutcomeSucceeded, Stopped: durationpb.New(1234 * time.Millisecond),
		StartedAt: timestamppb.New(start), EndedAt: timestamppb.New(start.Add(65100 * time.Millisecond)),
	}, 0)))
	require.Equal(t, `  checking that n2 has room
  copying the data: 0 B of 100 MiB
  copying the data: 40 MiB of 100 MiB, 15s left
  copying the data: 80 MiB of 100 MiB, 5s left
    retrying: n1 is unreachable
  copying what has changed meanwhile: 0 B of 100 MiB
    waiting: too long
  stopping the tasks on n1
Moved shop/data to n2 in 1m5s; the tasks were stopped for 1.23s.
The old data on n1 is in the trash: `+"`orch volume ls --trash`"+` lists it.
`, out.String())
}

func TestARecoveryWarnsOfATaskThatItLeftOut(t *testing.T) {
	var out strings.Builder
	p := &volumeProgress{Painter: term.NewPainter(&out), out: &out}
	op := &api.VolumeOperation{Step: api.VolumeMonitor, Outcome: api.OutcomeSucceeded, Reason: "cannot prepare web.1"}
	status := moving(op, 0)
	op.Kind = api.OperationRecover
	require.NoError(t, p.end(status))
	require.Contains(t, out.String(), "Warning: the data is back, but a task has failed: cannot prepare web.1")
}

// A move that doesn't succeed says where the data is now, and one that is interrupted how to follow it.
func TestEndsOfAMove(t *testing.T) {
	p := &volumeProgress{Painter: term.NewPainter(nil)}
	before := &api.VolumeOperation{Step: api.VolumeLastPass, Outcome: api.OutcomeFailed, Reason: "the disk is full"}
	require.EqualError(t, p.end(moving(before, 0)),
		"orch: the move of shop/data failed: the disk is full\nThe data stays on n1.")
	after := &api.VolumeOperation{Step: api.VolumeMonitor, Outcome: api.OutcomeFailed, Reason: "it crashes"}
	require.ErrorContains(t, p.end(moving(after, 0)), "it crashes\nThe tasks use the new copy on n2")

	require.Contains(t, continuesText(moving(before, 0)), "`orch volume move shop/data --cancel` cancels it")
	require.Equal(t, "the move continues in the cluster; `orch volume move shop/data n2` follows it",
		continuesText(moving(after, 0)))
}

func TestAReplayIsNotCompleteWithTheOtherVolumes(t *testing.T) {
	done, size := PassBytes(&api.VolumeOperationStatus{Volumes: []*api.Volume{
		{Operation: &api.VolumeOperation{Step: api.VolumeRestoring, Work: &api.VolumeWork{Size: 462}}},
		{Operation: &api.VolumeOperation{Step: api.VolumeRestoring, Replay: &api.Replay{}}},
	}})
	require.Zero(t, done)
	require.Zero(t, size)
}

func TestAReplayShowsItsOwnBytesAndNoEstimate(t *testing.T) {
	replay := &api.VolumeOperation{Step: api.VolumeRestoring, Run: "r", Replay: &api.Replay{History: "s/log"}}
	files := &api.VolumeOperation{Step: api.VolumeRestoring, Work: &api.VolumeWork{Size: 2048}}
	s := &api.VolumeOperationStatus{Volumes: []*api.Volume{{Operation: replay}, {Operation: files}}}
	p, start := &volumeProgress{}, time.Unix(1e9, 0)
	require.Empty(t, p.bytes(s, start))

	s.BackupProgress = []*api.BackupWork{{Run: "r", Size: 100 << 20}}
	require.Equal(t, ": 0 B of 100 MiB", p.bytes(s, start))
	s.BackupProgress[0].Done = 184
	require.Equal(t, ": 184 B of 100 MiB", p.bytes(s, start.Add(time.Minute)))

	replay.Work, files.Work = &api.VolumeWork{}, nil
	require.Contains(t, VolumeStepText(s, api.VolumeRestoring), "reading the backup")
}
