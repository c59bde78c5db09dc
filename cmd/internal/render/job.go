package render

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/term"
	"orch/cmd/internal/wait"
	"orch/engine/api"
)

// FollowJob prints the output of a job's run until it ends, and what it waits for. It returns the run.
func FollowJob(cmd *cobra.Command, client clients.Cluster, job string, number uint64) (*api.JobRun, error) {
	ctx := cmd.Context()
	status, _, err := runOf(ctx, client, job, number)
	if err != nil {
		return nil, err
	}
	o := &LogOptions{noPrefix: status.Policy.GetCompletions() <= 1}
	var printErr error
	lastReason := ""
	_, err = wait.Until(ctx, wait.Config[*api.LogBatch]{
		Source: outputOfRun(client, job, number),
		Goal:   func(*api.LogBatch) bool { return printErr != nil }, // otherwise the stream ends with the run
		Show:   func(b *api.LogBatch) { printErr = o.batch(b, cmd.OutOrStdout(), cmd.ErrOrStderr()) },
		// A run whose task can't start has no output, so the command would seem to hang without the reason.
		Refresh: func(*api.LogBatch) {
			s, _, err := runOf(ctx, client, job, number)
			if err != nil || s.Active == nil || s.Reason == lastReason {
				return
			}
			lastReason = s.Reason
			if s.Reason != "" {
				fmt.Fprintf(cmd.ErrOrStderr(), "orch: run %d: %s\n", number, term.Line(s.Reason))
			}
		},
	})
	if cmd.Context().Err() != nil {
		return nil, cli.Exit(1, fmt.Sprintf("orch: stopped waiting: run %d of %s continues in the cluster; "+
			"`orch job cancel %s` ends it", number, job, job))
	}
	if !errors.Is(err, wait.ErrEnded) {
		return nil, cmp.Or(printErr, err)
	}
	_, run, err := runOf(ctx, client, job, number)
	return run, err
}

// outputOfRun returns the output of a job's run. It starts with an empty batch, so that a silent run is refreshed too.
func outputOfRun(client clients.Cluster, job string, number uint64) wait.Source[*api.LogBatch] {
	request := &api.LogsRequest{Follow: true, Tail: -1, Run: number}
	request.Stack, request.Service, _ = strings.Cut(job, "/")
	batches := wait.Stream(clients.BindStream(client.Logs, request))
	return func(ctx context.Context, emit func(*api.LogBatch) bool) error {
		if !emit(&api.LogBatch{}) {
			return ctx.Err()
		}
		return batches(ctx, func(b *api.LogBatch) bool {
			if n := len(b.Lines); n > 0 { // after a lost connection, the stream resumes just after this line
				request.Since = timestamppb.New(b.Lines[n-1].Time.AsTime().Add(time.Nanosecond))
			}
			return emit(b)
		})
	}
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
