package clusterapi

import (
	"context"
	"slices"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/security/ca"
	"orch/engine/state"
)

// ListJobs returns the jobs of a stack, or of all, or one job with its runs.
func (s *Server) ListJobs(
	ctx context.Context, r *connect.Request[api.ListJobsRequest],
) (*connect.Response[api.ListJobsResponse], error) {
	v, now := s.Store.View(), time.Now()
	if r.Msg.Job != "" {
		svc, err := findJob(v, r.Msg.Job)
		if err != nil {
			return nil, err
		}
		one := status.Job(v, svc, now)
		one.Runs = knownRuns(svc)
		return connect.NewResponse(&api.ListJobsResponse{Jobs: []*api.JobStatus{one}}), nil
	}
	if r.Msg.Stack != "" && v.Stack(r.Msg.Stack) == nil {
		return nil, notFound(v, "stack", r.Msg.Stack)
	}
	// Without a leader, any engine answers from its own state. The list then says why no run will start on time, while
	// the answer for a single job keeps the job's own reason.
	leader, _ := s.Store.Leader()
	out := &api.ListJobsResponse{}
	for _, svc := range v.Services() {
		if svc.Spec.Mode != api.ModeJob || svc.Removed || !matchesFilter(r.Msg.Stack, svc.Stack) {
			continue
		}
		one := status.Job(v, svc, now)
		if leader == "" {
			one.Reason = "the cluster has no leader: scheduled runs will start late"
		}
		out.Jobs = append(out.Jobs, one)
	}
	return connect.NewResponse(out), nil
}

// knownRuns returns the runs of a job that are known, newest first.
func knownRuns(job *api.Service) []*api.JobRun {
	all := slices.Clone(job.EndedRuns)
	// Once the newest run has ended, it is among the ended runs. The exception is a row from before command set 7,
	// which has no such list.
	if run := job.Run; run != nil && (run.Outcome == "" || len(all) == 0) {
		all = append(all, run)
	}
	slices.Reverse(all)
	return all
}

// findJob returns the job of that id, or an error for the caller.
func findJob(v state.View, id string) (*api.Service, error) {
	svc := v.Service(id)
	if svc == nil || svc.Removed {
		return nil, notFound(v, "job", id)
	}
	if svc.Spec.Mode != api.ModeJob {
		return nil, invalid("%q is a service, not a job; `orch job ls` lists jobs", id)
	}
	return svc, nil
}

// RunJob starts a run of a job.
func (s *Server) RunJob(
	ctx context.Context, r *connect.Request[api.RunJobRequest],
) (*connect.Response[api.RunJobResponse], error) {
	v := s.Store.View()
	svc, err := findJob(v, r.Msg.Job)
	if err != nil {
		return nil, err
	}
	// propose checks this for every command, which is enough for CancelJob. Here it has to come earlier, because the
	// errors of CheckCommand reveal how long the job's secrets are.
	if err := s.mayChange(ctx, svc.Stack); err != nil {
		return nil, err
	}
	// A command of the caller's own can do as much as one that it runs in a task.
	if len(r.Msg.Command) > 0 {
		task := svc.Spec.Task
		if err := mayEnter(ctx, v, svc.Id, task); err != nil {
			return nil, err
		}
		args := slices.Concat(task.Entrypoint, r.Msg.Command)
		if err := s.drafts().CheckCommand(v, svc, task, args, nil); err != nil {
			return nil, s.draftError(err)
		}
	}
	if r.Msg.RefuseAbsent {
		if err := checkJobPresence(v, svc); err != nil {
			return nil, err
		}
	}
	number, err := s.changeRun(ctx, r.Msg.Job, &api.Command{Kind: &api.Command_StartRun{StartRun: &api.StartRun{
		ServiceId: r.Msg.Job, By: ca.From(ctx).ID, Command: r.Msg.Command,
	}}})
	return respond(&api.RunJobResponse{Number: number}, err)
}

// CancelJob ends the run of a job that is in progress.
func (s *Server) CancelJob(
	ctx context.Context, r *connect.Request[api.CancelJobRequest],
) (*connect.Response[api.CancelJobResponse], error) {
	if _, err := findJob(s.Store.View(), r.Msg.Job); err != nil {
		return nil, err
	}
	number, err := s.changeRun(ctx, r.Msg.Job, &api.Command{Kind: &api.Command_CancelRun{CancelRun: &api.CancelRun{
		ServiceId: r.Msg.Job, By: ca.From(ctx).ID,
	}}})
	return respond(&api.CancelJobResponse{Number: number}, err)
}

// changeRun commits a command and returns the number of the job's run that it has started or ended.
func (s *Server) changeRun(ctx context.Context, id string, c *api.Command) (number uint64, err error) {
	result, err := s.propose(ctx, c)
	for _, d := range result.Deltas {
		if after, ok := d.After.(*api.Service); ok && after.Id == id {
			number = after.Run.GetNumber()
		}
	}
	return number, err
}
