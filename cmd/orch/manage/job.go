package manage

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/engine/api"
	"orch/internal/shellwords"
	"orch/internal/span"
)

func jobCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "job", Short: "List, run and cancel jobs",
		Long: `Jobs are declared in playbooks (` + "`orch doc job`" + `). Each run of a job has a number,
and one or more tasks that run to completion. A run ends as one of:
  succeeded  all of its tasks did
  failed     a task failed more often than the job's retries, or timed out
  cancelled  by an operator, or replaced by the next run
  missed     it could not start within the job's starting_deadline`,
	}
	cmd.AddCommand(jobLs(), jobHistory(), jobRun(), jobCancel())
	return cmd
}

// jobArg accepts one argument, STACK/JOB.
var jobArg = cli.IDArg("job", "shop/backup")

func jobLs() *cobra.Command {
	cmd := &cobra.Command{
		Use: "ls [STACK]", Short: "List jobs with their schedules, last and next runs", Args: cli.UpTo(1),
		Long: `List jobs. SCHEDULE uses the time zone shown next to it; NEXT RUN uses this
machine's time zone. WHY shows what a run is waiting for, or why the last one
failed.`,
	}
	fetch := func(ctx context.Context, client clients.Cluster, args []string) ([]*api.JobStatus, error) {
		r, err := clients.Call(ctx, client.ListJobs, &api.ListJobsRequest{Stack: strings.Join(args, "")})
		return r.GetJobs(), err
	}
	return clients.ListCommand(cmd, fetch, func(all []*api.JobStatus) *cli.Table {
		t := &cli.Table{Header: []string{"JOB", "SCHEDULE", "LAST RUN", "NEXT RUN", "ACTIVE", "WHY"}}
		for _, j := range all {
			active := "-"
			if j.Active != nil {
				active = fmt.Sprintf("run %d for %s", j.Active.Number, cli.Ago(j.Active.StartedAt))
			}
			next := cmp.Or(render.ClockTime(j.NextAt), "-")
			t.Add(j.Id, scheduleText(j.Policy), lastRunText(j.Last), next, active, j.Reason)
		}
		return t
	})
}

func scheduleText(policy *api.JobPolicy) string {
	switch {
	case policy.GetSchedule() != "":
		return policy.Schedule + " " + cmp.Or(policy.TimeZone, "UTC")
	case policy.GetOnDemand():
		return "on demand"
	}
	return "once per version"
}

func lastRunText(run *api.JobRun) string {
	switch {
	case run == nil:
		return "-"
	case run.Outcome == api.OutcomeMissed:
		return "missed " + cli.Ago(run.DueAt) + " ago"
	}
	return run.Outcome + " " + cli.Ago(run.EndedAt) + " ago"
}

func jobHistory() *cobra.Command {
	cmd := &cobra.Command{
		Use: "history STACK/JOB", Short: "List the runs of a job, newest first", Args: jobArg,
		Long: `List the run in progress and the last 20 that have ended. EXIT CODE comes from
the last task that failed.`,
	}
	fetch := func(ctx context.Context, client clients.Cluster, args []string) ([]*api.JobRun, error) {
		r, err := clients.Call(ctx, client.ListJobs, &api.ListJobsRequest{Job: args[0]})
		if err != nil {
			return nil, err
		}
		return r.Jobs[0].Runs, nil
	}
	return clients.ListCommand(cmd, fetch, func(all []*api.JobRun) *cli.Table {
		t := &cli.Table{Header: []string{
			"RUN", "OUTCOME", "STARTED BY", "STARTED", "DURATION", "EXIT CODE", "ATTEMPTS", "WHY",
		}}
		for _, r := range all {
			row := []string{
				strconv.FormatUint(r.Number, 10), cmp.Or(r.Outcome, "running"),
				strings.TrimSpace(cmp.Or(r.Trigger, "-") + " " + r.By), cmp.Or(render.ClockTime(r.StartedAt), "-"),
			}
			switch r.Outcome {
			case api.OutcomeMissed:
				row = append(row, "-", "-", "-")
			case "":
				row = append(row, cli.Ago(r.StartedAt), "-", "-")
			default:
				took := r.EndedAt.AsTime().Sub(r.StartedAt.AsTime()).Round(100 * time.Millisecond)
				row = append(row, took.String(), exitText(r), strconv.Itoa(int(r.Attempts)))
			}
			t.Add(append(row, whyText(r))...)
		}
		return t
	})
}

// exitText returns the exit code of a run that has ended, unless no task has one.
func exitText(r *api.JobRun) string {
	if r.ExitCode <= 0 && r.Outcome != api.OutcomeSucceeded {
		return "-"
	}
	return strconv.Itoa(int(r.ExitCode))
}

// whyText returns why a run has ended so, and what else is unusual about it.
func whyText(r *api.JobRun) string {
	var all []string
	if r.Outcome == api.OutcomeMissed {
		all = append(all, "due at "+render.ClockTime(r.DueAt))
	}
	if late := api.Late(r); late > 0 {
		all = append(all, fmt.Sprintf("started %s late", span.Format(late)))
	}
	if r.Reason != "" {
		all = append(all, r.Reason)
	}
	if len(r.Command) > 0 {
		all = append(all, "ran "+strings.Join(r.Command, " "))
	}
	if r.Skipped > 0 {
		all = append(all, cli.Counted(int(r.Skipped), "scheduled run")+" skipped meanwhile")
	}
	return strings.Join(all, "; ")
}

func jobRun() *cobra.Command {
	var detach bool
	cmd := &cobra.Command{
		Use: "run STACK/JOB [-- COMMAND...]", Short: "Run a job now and wait for it to finish",
		Long: `Start a run of a job now, outside its schedule, as its playbook declares it.
orch prints the job's output until it finishes, and exits with the job's exit
code.

A command after -- replaces the job's command for this run; the image's
entrypoint is kept. The run doesn't affect the stack's release or services that
wait for the job. Ctrl-C leaves it running. The run is refused if a volume or a
service that the job needs is only on nodes that are down. With --detach, it
waits for them instead.`,
		Example: "  orch job run shop/backup\n  orch job run shop/migrate -- migrate status",
		Args: func(cmd *cobra.Command, args []string) error {
			if dash := cmd.ArgsLenAtDash(); dash != 1 && len(args) > 1 {
				return cli.Exit(2, fmt.Sprintf("orch: write -- between the job and its command: `%s %s -- %s`",
					cmd.CommandPath(), args[0], shellwords.Join(args[1:])))
			}
			return jobArg(cmd, args[:min(len(args), 1)])
		},
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
		request := &api.RunJobRequest{Job: args[0], Command: args[1:], RefuseAbsent: !detach}
		r, err := clients.Call(cmd.Context(), client.RunJob, request)
		if err != nil {
			return err
		}
		if detach {
			return cli.Report(cmd, nil, "Started run %d of %s: `orch logs -f %s` follows its output.",
				r.Number, args[0], args[0])
		}
		run, err := render.FollowJob(cmd, client, args[0], r.Number)
		if err != nil {
			return err
		}
		return render.JobError(args[0], run)
	})
	cmd.Flags().BoolVarP(&detach, "detach", "d", false, "don't wait for the job to finish")
	return cmd
}

func jobCancel() *cobra.Command {
	return &cobra.Command{
		Use: "cancel STACK/JOB", Short: "Cancel a job's current run", Args: jobArg,
		Long: `Stop the tasks of the run that is in progress. The job runs again as scheduled.`,
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			r, err := clients.Call(cmd.Context(), client.CancelJob, &api.CancelJobRequest{Job: args[0]})
			if err != nil {
				return err
			}
			return cli.Report(cmd, nil, "Cancelled run %d of %s.", r.Number, args[0])
		}),
	}
}
