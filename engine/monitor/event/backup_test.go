package event_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/monitor/event"
	"orch/engine/monitor/webhook"
	"orch/engine/simulate"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

func TestEventsOfBackups(t *testing.T) {
	w, warnings := simulate.New(), &event.Warnings{}
	var got []string
	note := func(events []*api.Event) {
		for _, e := range events {
			if e.Scope == api.ScopeBackup && e.Volume == "s/data" && e.Stack == "s" {
				mark := map[bool]string{true: "!"}[webhook.Wants(&api.Webhook{}, e)]
				got = append(got, strings.TrimPrefix(e.Type, "backup.")+mark)
			}
		}
	}
	w.Committed = func(_ state.View, deltas []state.Delta) error {
		for _, d := range deltas {
			note(event.Describe(d))
		}
		return nil
	}
	after := func(d time.Duration, want string) { // "!" marks what webhooks get by default
		t.Helper()
		got = nil
		require.NoError(t, w.Advance(d))
		note(warnings.Next(w.State.View(), w.Now))
		require.Equal(t, want, strings.Join(got, " "))
	}
	hour, a := simulate.Duration(time.Hour), &api.Node{Id: "a"}
	require.NoError(t, w.NodeUp(a))
	require.NoError(t, w.AddTarget("offsite", 24*time.Hour))
	_, err := w.Apply(&api.StackSpec{
		Name: "s",
		Services: []*api.ServiceSpec{{Name: "db", Mode: api.ModeReplicated, Replicas: 1, Task: &api.TaskSpec{
			Runtime: "docker", Image: "db", Mounts: []*api.Mount{{Type: api.MountVolume, Source: "data", Target: "/d"}},
		}}},
		Volumes: []*api.VolumeSpec{{Name: "data", Backup: &api.BackupSpec{
			Target: "offsite", Every: hour, Keep: &api.BackupKeep{Hourly: 48}, Service: "db",
			Consistency: api.ConsistencyPause, MaxPause: hour, Timeout: hour,
		}}},
	}, "run")
	require.NoError(t, err)
	after(time.Minute, "succeeded")

	w.TargetFault("offsite", "full")
	after(time.Hour+3*time.Minute, "failed! failed_again failed_again")
	require.NoError(t, w.NodeDown("a"))
	after(time.Hour, "late!")
	after(time.Hour, "")
	after(24*time.Hour, "late!")
	warnings = &event.Warnings{} // a new leader's
	after(0, "late!")
	w.TargetFault("offsite", "")
	require.NoError(t, w.NodeUp(a))
	after(time.Minute, "succeeded late_ended!")

	verify := &api.RunBackupRequest{Subject: "s/data", Kind: api.RunVerify}
	require.NoError(t, w.RunBackup(verify))
	after(time.Minute, "verified")
	w.Damage(backup.Unexpired(w.State.View(), "s/data")[0].Id)
	require.NoError(t, w.RunBackup(verify))
	after(time.Minute, "refuted! late!")
}

func TestAnotherWriterIsReportedDaily(t *testing.T) {
	w, warnings := simulate.New(), &event.Warnings{}
	require.NoError(t, w.AddTarget("offsite", 1000*time.Hour))
	require.NoError(t, w.Advance(time.Hour))
	_, err := w.Propose(backup.Command(&api.ChangeBackups{PutRuns: []*api.BackupRun{{
		Subject: api.ClusterSubject, Id: "1", Kind: api.RunBackup, Target: "offsite", Outcome: api.OutcomeSucceeded,
		Work: &api.BackupWork{OtherWriter: "backup 1"},
	}}}))
	require.NoError(t, err)
	for i, want := range []int{1, 0, 1} {
		events := warnings.Next(w.State.View(), w.Now.Add(time.Duration(i)*12*time.Hour))
		require.Len(t, events, want)
		for _, e := range events {
			require.Equal(t, "backup.other_writer", e.Type)
			require.True(t, webhook.Wants(&api.Webhook{}, e))
		}
	}
}

func TestAScheduledBackupThatAnUndeleteInterruptsRaisesNoAlarm(t *testing.T) {
	for by, isSent := range map[string]bool{"": false, "ann": true} {
		before := &api.BackupRun{Subject: "s/data", Kind: api.RunBackup, By: by}
		after := proto.CloneOf(before)
		after.Outcome = api.OutcomeFailed
		after.ReasonPhrase = phrase.RowChanged("s/data")
		events := event.Describe(state.Delta{Before: before, After: after})
		require.Len(t, events, 1)
		require.Equal(t, isSent, webhook.Wants(&api.Webhook{}, events[0]))
		require.True(t, webhook.Wants(&api.Webhook{On: []string{"backup.failed"}}, events[0]))
	}
}
