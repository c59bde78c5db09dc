package control_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
)

func migration(image string) *api.ServiceSpec {
	return &api.ServiceSpec{
		Name: "migrate", Mode: api.ModeJob, Job: &api.JobPolicy{},
		Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: image},
	}
}

// hungMigration returns a world in which Docker has just begun to hang on the node of a job without retries, and a
// function that reports a change of its task's status. Another node has room.
func hungMigration(t *testing.T) (*simulate.World, func(func(*api.TaskStatus))) {
	w := simtest.New()
	addNodes(t, w, "a")
	w.Hold("app/migrate.1#1", api.TaskState_TASK_STATE_STARTING)
	_, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{migration("v1")}}, "run")
	require.NoError(t, err)
	require.NoError(t, w.Settle())
	addNodes(t, w, "b")
	require.NoError(t, w.DockerHangs("a"))
	require.NoError(t, w.Settle())
	return w, func(change func(*api.TaskStatus)) {
		status := proto.CloneOf(w.State.View().Task("app/migrate.1#1").Status)
		change(status)
		reports := []*api.ReportStatus{{NodeId: "a", Statuses: []*api.TaskStatus{status}}}
		_, err := w.Propose(&api.Command{Kind: &api.Command_Reports{Reports: &api.Reports{Reports: reports}}})
		require.NoError(t, err)
		require.NoError(t, w.Advance(time.Minute))
	}
}

// The call that hangs may be the start itself, and the job may be at work.
func TestPreparedJobWaitsForDocker(t *testing.T) {
	w, report := hungMigration(t)
	report(func(s *api.TaskStatus) { s.PreparedAt = timestamppb.New(w.Now) })
	tasks := w.State.View().TasksOf("app/migrate")
	require.Len(t, tasks, 1)
	require.True(t, state.Wanted(tasks[0]))
	require.Contains(t, w.Show(), `on node "a", Docker does not answer`)
}

// Docker is back and starts the job just before the node hears that the task should move.
func TestJobThatStartedBeforeItsMoveIsNotRepeated(t *testing.T) {
	w, report := hungMigration(t)
	w.Disconnect("a")
	require.NoError(t, w.Advance(5*time.Second))
	require.False(t, state.Wanted(w.State.View().Task("app/migrate.1#1")))
	report(func(s *api.TaskStatus) {
		s.State, s.StartedAt = api.TaskState_TASK_STATE_STOPPED, timestamppb.New(w.Now)
		s.UnobservedSince, s.HostFaultSince, s.Message = nil, nil, ""
	})
	require.Len(t, w.State.View().TasksOf("app/migrate"), 1)
	require.Equal(t, api.OutcomeFailed, w.State.View().Service("app/migrate").Run.Outcome)
}

// A release is rolled back before it has retried a job. The job's earlier version had succeeded, and is not to blame.
func TestRestoredJobIsNotRetried(t *testing.T) {
	w := simtest.New()
	addNodes(t, w, "a")
	w.JobsEnd = true
	w.Break("bad", "exited with code 1", -time.Second, -1)
	release := func(db, job, onFailure, outcome string) {
		t.Helper()
		migrate := migration(job)
		migrate.DependsOn = []*api.Dependency{{Service: "db", Condition: api.ConditionStarted}}
		r, err := w.Apply(&api.StackSpec{Name: "app", OnFailure: onFailure, Services: []*api.ServiceSpec{migrate, {
			Name: "db", Mode: api.ModeReplicated, Replicas: 1,
			Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: db},
		}}}, "run")
		require.NoError(t, err)
		require.NoError(t, w.Advance(10*time.Minute))
		require.Equal(t, outcome, w.State.View().Release("app", r.Release).Outcome)
	}
	release("v1", "v1", api.OnFailureRollback, api.OutcomeSucceeded)
	release("v1", "bad", api.OnFailureContinue, api.OutcomeFailed)
	release("bad", "bad", api.OnFailureRollback, api.OutcomeRolledBack)
	job := w.State.View().Service("app/migrate")
	require.Equal(t, "v1", job.Spec.Task.Image)
	release("v1", "v1", api.OnFailureRollback, api.OutcomeSucceeded)
	require.Equal(t, job.Run.Number, w.State.View().Service("app/migrate").Run.Number)
}
