package render

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/term"
	"orch/engine/api"
)

// FollowJob prints the output of a job's run until it ends, and what it waits for. It returns the run.
func FollowJob(cmd *cobra.Command, client clients.Cluster, job string, number uint64) (*api.JobRun, error) {
	ctx, stop := context.WithCancel(cmd.Context())
	defer stop()
	status, _, err := runOf(ctx, client, job, number)
	if err != nil {
		return nil, err
	}
	o := &LogOptions{noPrefix: status.Policy.GetCompletions() <= 1}
	request := &api.LogsRequest{Follow: true, Tail: -1, Run: number}
	request.Stack, request.Service, _ = strings.Cut(job, "/")
	// After a lost connection, the stream resumes just after the last line that was printed. receive calls open.
	var resumeAt atomic.Pointer[timestamppb.Timestamp]
	open := func(ctx context.Context) (*connect.ServerStreamForClient[api.LogBatch], error) {
		request.Since = resumeAt.Load()
		return client.Logs(ctx, connect.NewRequest(request))
	}
	batches, ended := receive(ctx, open) // ends with ctx, or with the run
	poll := time.NewTicker(time.Second)
	defer poll.Stop()
	lastReason := ""
streaming:
	for {
		select {
		case b, ok := <-batches:
			if !ok {
				break streaming
			}
			if n := len(b.Lines); n > 0 {
				resumeAt.Store(timestamppb.New(b.Lines[n-1].Time.AsTime().Add(time.Nanosecond)))
			}
			if err := o.batch(b, cmd.OutOrStdout(), cmd.ErrOrStderr()); err != nil {
				return nil, err
			}
		case <-poll.C:
			// A run whose task can't start has no output, so the command would seem to hang without the reason.
			s, _, err := runOf(ctx, client, job, number)
			if err != nil || s.Active == nil || s.Reason == lastReason {
				continue
			}
			lastReason = s.Reason
			if s.Reason != "" {
				fmt.Fprintf(cmd.ErrOrStderr(), "orch: run %d: %s\n", number, term.Line(s.Reason))
			}
		}
	}
	err = <-ended
	if cmd.Context().Err() != nil {
		return nil, cli.Exit(1, fmt.Sprintf("orch: stopped waiting: run %d of %s continues in the cluster; "+
			"`orch job cancel %s` ends it", number, job, job))
	}
	if err != nil {
		return nil, err
	}
	_, run, err := runOf(ctx, client, job, number)
	return run, err
}

// JobError returns an error with the exit code of a run that has ended, or nil if it succeeded.
func JobError(job string, run *api.JobRun) error {
	if run.Outcome == api.OutcomeSucceeded {
		return nil
	}
	text := fmt.Sprintf("orch: run %d of %s %s: %s", run.Number, job, outcomeText(run), term.Line(run.Reason))
	return cli.Exit(max(1, int(run.ExitCode)), text)
}

func outcomeText(run *api.JobRun) string {
	if run.Outcome == api.OutcomeCancelled {
		return "did not complete"
	}
	return run.Outcome
}

// runOf returns a job and one of its runs.
func runOf(
	ctx context.Context, client clients.Cluster, job string, number uint64,
) (*api.JobStatus, *api.JobRun, error) {
	r, err := clients.Call(ctx, client.ListJobs, &api.ListJobsRequest{Job: job})
	if err != nil {
		return nil, nil, err
	}
	for _, run := range r.Jobs[0].Runs {
		if run.Number == number {
			return r.Jobs[0], run, nil
		}
	}
	return nil, nil, fmt.Errorf("the cluster no longer knows run %d of %s: only the last 20 are kept", number, job)
}
