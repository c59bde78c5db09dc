package problem

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// withReplay returns the evidence of a stack's restore that has just begun a step.
func withReplay(step string) (*Evidence, *api.VolumeOperation) {
	now := timestamppb.New(time.Date(2027, 1, 2, 3, 4, 5, 0, time.UTC))
	op := &api.VolumeOperation{
		Id: "op", Kind: api.OperationRestore, OfStack: true, Step: step, StartedAt: now, StepAt: now, EndedAt: now,
		Generation: 1, RunSubject: "shop/log", Replay: &api.Replay{History: "shop/log", Until: now},
		Slots: []string{"shop/db.1"}, Pauses: []string{"shop/web"},
	}
	row := &api.Volume{Id: "shop/data", Operation: op}
	if op.Committed() {
		row.Generation = op.Generation
	}
	return &Evidence{Now: now.AsTime(), Volumes: []*api.VolumeStatus{{Id: row.Id, Row: row}}}, op
}

func volumeFindings(ev *Evidence) (all []Finding) {
	ev.examineVolumes(func(f Finding) { all = append(all, f) })
	return all
}

func TestAFailedReplayIsRepeatedAsAReplay(t *testing.T) {
	ev, op := withReplay(api.VolumeRestoring)
	op.Outcome = api.OutcomeFailed
	require.Contains(t, volumeFindings(ev)[0].Advice, "`orch volume restore shop --at 2027-01-02T03:04:05Z`")

	op.Kind = api.OperationRecover
	require.Empty(t, volumeFindings(ev)[0].Remedy, "it would replay past the time")
	op.Replay.Until = nil
	f := volumeFindings(ev)[0]
	require.Contains(t, f.Advice, "`orch volume recover shop/data` tries again")
	require.Equal(t, Critical, f.Severity)
}

func TestTheRetryOfARestoreToTheEndNamesNoEarlierTime(t *testing.T) {
	ev, op := withReplay(api.VolumeRestoring)
	op.Outcome = api.OutcomeFailed
	op.Replay.Promised = op.Replay.Until
	op.Replay.Until = nil
	require.Equal(t, "its data is unchanged; to try again, repeat the restore of shop with the same time",
		volumeFindings(ev)[0].Advice)
}

func TestAFailedRestoreOfAStackExpiresOnceItsDatabaseWasRestoredAlone(t *testing.T) {
	ev, op := withReplay(api.VolumeRestoring)
	op.Outcome = api.OutcomeFailed
	op.Replay = nil // as in the row of its files
	require.Len(t, volumeFindings(ev), 1)

	db := &api.Volume{Id: "shop/db", Generation: 1, ChosenAt: timestamppb.New(ev.Now.Add(time.Minute))}
	ev.Volumes = append(ev.Volumes, &api.VolumeStatus{Id: db.Id, Row: db, Condition: api.VolumeOK})
	require.Len(t, volumeFindings(ev), 1, "a move keeps the data")

	db.Origin = &api.VolumeOrigin{Generation: 1, At: db.ChosenAt}
	require.Empty(t, volumeFindings(ev))

	db.Origin.At = timestamppb.New(ev.Now.Add(-time.Hour))
	require.Len(t, volumeFindings(ev), 1, "it was restored before the failure, and moved after it")

	db.TrashStays = []*api.TrashStay{{From: db.Origin.At, To: db.ChosenAt}}
	require.Empty(t, volumeFindings(ev), "it was undeleted")
}

func TestARestoreWhoseTasksAreNotReadyNamesTheWayBack(t *testing.T) {
	ev, op := withReplay(api.VolumeStart)
	op.Wait = &api.Wait{Reason: "web.1 fails its check"}
	require.True(t, volumeFindings(ev)[0].IsRoutine())
	require.True(t, ev.isBeingRestored("shop/web"))
	require.True(t, ev.isBeingRestored("shop/db"))
	require.False(t, ev.isBeingRestored("shop/db-archive"))

	ev.Now = ev.Now.Add(startNotice)
	require.Contains(t, volumeFindings(ev)[0].Problem, "web.1 fails its check")
	require.Contains(t, volumeFindings(ev)[0].Advice, "`orch volume undelete shop`")
	op.Outcome = api.OutcomeFailed
	require.Contains(t, volumeFindings(ev)[0].Advice, "`orch volume undelete shop`")

	ev.Volumes[0].Row.Generation = 0
	require.Empty(t, volumeFindings(ev))
}
