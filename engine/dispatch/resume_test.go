package dispatch_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/api/resume"
)

// offer returns the hello of node n1, whose tasks have these statuses.
func (r *rig) offer(statuses ...*api.TaskStatus) *api.Hello {
	h := &api.Hello{NodeId: "n1", Resume: &api.Resume{}}
	for _, s := range statuses {
		t := r.task(s.TaskId)
		as := resume.Task{Created: t.CreatedAt.AsTime().UnixNano(), Desired: t.Desired}
		digest, _ := new(resume.Hasher).Digest(t.Id, as, s)
		h.Resume.Tasks = append(h.Resume.Tasks, digest)
	}
	return h
}

// A task that has crashed between two sessions is recalled, and its status is committed before the welcome.
func TestCrashBetweenSessions(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.deploy(2)
		one, two := r.assign(1, "n1"), r.assign(2, "n1")
		r.hello("n1", running(one), running(two)).leave()

		crashed := &api.TaskStatus{TaskId: two, State: api.TaskState_TASK_STATE_FAILED}
		hello := r.offer(running(one), crashed)
		a := r.open(hello)
		require.Equal(t, hello.Resume.Tasks[1:], a.next().GetRecall().GetTasks())
		a.report(crashed)
		require.True(t, a.next().GetWelcome().GetResumes())
		require.Equal(t, crashed.State, r.task(two).Status.State)
		m := a.assignments()
		require.True(t, m.Full && m.Resumed)
		require.Len(t, m.Tasks, 1)
		require.Equal(t, two, m.Tasks[0].TaskId)
	})
}

// A status of the last session that is still being committed doesn't replace the one that the agent has returned to.
func TestResumingBehindUncommittedStatuses(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.deploy(1)
		one := r.assign(1, "n1")
		old := r.hello("n1", running(one))
		held := make(chan struct{})
		r.gate.held.Store(&held)
		old.report(&api.TaskStatus{TaskId: one, State: api.TaskState_TASK_STATE_RUNNING})
		r.eventually("the report is being committed", func() bool { return r.gate.reports.Load() == 2 })

		a := r.open(r.offer(running(one)))
		recall := a.next().GetRecall()
		close(held)
		require.Len(t, recall.GetTasks(), 1)
		a.report(running(one))
		require.NotNil(t, a.next().GetWelcome())
		require.True(t, r.task(one).Status.Ready)
	})
}

func TestRecallNeedsAReport(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		a := r.open(&api.Hello{NodeId: "n1", Resume: &api.Resume{Tasks: []uint64{1}}})
		require.NotNil(t, a.next().GetRecall())
		a.send(&api.AgentMessage{Kind: &api.AgentMessage_Heartbeat{Heartbeat: &api.Heartbeat{}}})
		require.Nil(t, <-a.got, "the session ends")
	})
}
