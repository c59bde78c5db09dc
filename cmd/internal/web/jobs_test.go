package web

import (
	"context"
	"net/url"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

func (c *serviceCluster) ListJobs(
	context.Context, *connect.Request[api.ListJobsRequest],
) (*connect.Response[api.ListJobsResponse], error) {
	return connect.NewResponse(&api.ListJobsResponse{Jobs: []*api.JobStatus{c.job}}), nil
}

func (c *serviceCluster) RunJob(
	_ context.Context, r *connect.Request[api.RunJobRequest],
) (*connect.Response[api.RunJobResponse], error) {
	c.did = append(c.did, "run "+r.Msg.Job)
	return connect.NewResponse(&api.RunJobResponse{Number: 3}), nil
}

func (c *serviceCluster) CancelJob(
	_ context.Context, r *connect.Request[api.CancelJobRequest],
) (*connect.Response[api.CancelJobResponse], error) {
	c.did = append(c.did, "cancel "+r.Msg.Job)
	return connect.NewResponse(&api.CancelJobResponse{Number: 3}), nil
}

// newJobCluster returns a cluster whose job has run twice. Only the second run, which failed, still has a task.
func newJobCluster() *serviceCluster {
	c := newServiceCluster(1)
	c.status.Mode, c.tasks[0].Run = api.ModeJob, 2
	failed := &api.JobRun{
		Number: 2, Outcome: api.OutcomeFailed, ExitCode: 7, Reason: evil, By: evil,
		StartedAt: timestamppb.New(time.Unix(100, 0)), EndedAt: timestamppb.New(time.Unix(190, 0)),
	}
	c.job = &api.JobStatus{
		Id: "shop/web", Policy: &api.JobPolicy{Schedule: "0 3 * * *"}, Last: failed, Reason: evil,
		Runs: []*api.JobRun{failed, {Number: 1, Outcome: api.OutcomeSucceeded}},
	}
	return c
}

func TestJobList(t *testing.T) {
	c := newJobCluster()
	page := c.text(t, "/jobs")
	for _, want := range []string{"0 3 * * * UTC", `badge bad">failed`, `value="run-job"`} {
		require.Contains(t, page, want)
	}
	c.job.Active = &api.JobRun{Number: 3}
	page = c.text(t, "/jobs")
	require.Contains(t, page, "Cancel run 3 of shop/web?")
	require.NotContains(t, page, `value="run-job"`)
	c.role = api.RoleView
	require.NotContains(t, c.text(t, "/jobs"), "<button")
}

func TestJobView(t *testing.T) {
	c := newJobCluster()
	page := c.text(t, "/job/shop/web")
	for _, want := range []string{"Run 2 failed", "took 1m30s · exit code 7", "/job/shop/web?run=2", "Run 1"} {
		require.Contains(t, page, want)
	}
	require.Contains(t, page, "?run=1", "its log outlives its task")
	require.Equal(t, page, c.text(t, "/service/shop/web"))
	require.Contains(t, c.text(t, "/job/shop/web?run=2"), "Log of run 2")
}

func TestJobActions(t *testing.T) {
	c := newJobCluster()
	c.job.Active = &api.JobRun{Number: 3}
	_, err := actionNamed("cancel-job")(t.Context(), c, url.Values{"job": {"shop/web"}, "run": {"2"}})
	require.ErrorContains(t, err, "already ended")
	for _, name := range []string{"run-job", "cancel-job"} {
		text, err := actionNamed(name)(t.Context(), c, url.Values{"job": {"shop/web"}, "run": {"3"}})
		require.NoError(t, err)
		require.Contains(t, text, "run 3 of shop/web")
	}
	require.Equal(t, []string{"run shop/web", "cancel shop/web"}, c.did)
}
