package status

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

func TestOverdueRun(t *testing.T) {
	const s, m, h = time.Second, time.Minute, time.Hour
	type took = []time.Duration
	start := time.Date(2027, 1, 4, 3, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		schedule, concurrency string
		earlier               took
		waited, running       time.Duration
		isOverdue             bool
	}{
		"it hangs":             {schedule: "* * * * *", earlier: took{s, 2 * s}, running: 65 * s, isOverdue: true},
		"a little slower":      {schedule: "* * * * *", earlier: took{s, 10 * s}, running: 65 * s},
		"it is normally long":  {schedule: "* * * * *", earlier: took{20 * m, 25 * m}, running: 50 * m},
		"it is long at times":  {schedule: "* * * * *", earlier: took{s, 25 * m, s}, running: 50 * m},
		"a long one hangs":     {schedule: "0 * * * *", earlier: took{20 * m, 25 * m}, running: 2 * h, isOverdue: true},
		"nothing is skipped":   {schedule: "0 3 * * *", earlier: took{s, s}, running: 5 * h},
		"nothing is usual yet": {schedule: "* * * * *", earlier: took{s}, running: h},
		"its image was slow":   {schedule: "* * * * *", earlier: took{s, s}, waited: 10 * m, running: s},
		"it will be replaced":  {schedule: "* * * * *", concurrency: "replace", earlier: took{s, s}, running: h},
		"it has no schedule":   {earlier: took{s, s}, running: h},
	} {
		job := &api.Service{
			Id:   "app/sync",
			Spec: &api.ServiceSpec{Job: &api.JobPolicy{Schedule: c.schedule, Concurrency: c.concurrency}},
			Run:  &api.JobRun{Number: 9, StartedAt: timestamppb.New(start)},
		}
		ended := func(outcome string, d time.Duration) *api.JobRun {
			at := start.Add(-24 * h)
			return &api.JobRun{
				Outcome: outcome, Attempts: 1, StartedAt: timestamppb.New(at), EndedAt: timestamppb.New(at.Add(d)),
			}
		}
		job.EndedRuns = []*api.JobRun{ended(api.OutcomeCancelled, 9*h)} // an earlier hang isn't usual
		for _, d := range c.earlier {
			job.EndedRuns = append(job.EndedRuns, ended(api.OutcomeSucceeded, d))
		}
		running := api.TaskState_TASK_STATE_RUNNING
		task := &api.Task{
			Desired: api.TaskDesired_TASK_DESIRED_RUN,
			Status:  &api.TaskStatus{State: running, StartedAt: timestamppb.New(start.Add(c.waited))},
		}
		problem := overdueRun(job, []*api.Task{task}, start.Add(c.waited+c.running))
		assert.Equal(t, c.isOverdue, problem != nil, name)
	}
}
