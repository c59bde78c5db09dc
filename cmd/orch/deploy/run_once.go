package deploy

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/local"
	"orch/cmd/internal/render"
	"orch/cmd/internal/wait"
	"orch/cmd/orch/language"
	"orch/engine/api"
	"orch/engine/security/grants"
	"orch/internal/lazyregexp"
	"orch/internal/span"
	"orch/playbooks/compose"
)

func runOnceCommand() *cobra.Command {
	f := &serviceFlags{}
	cmd := &cobra.Command{
		Use:   "run-once [flags] IMAGE [COMMAND...]",
		Short: "Run a command in a new task, print its output and remove the task",
		Long: `Run a command in a new task on any node that fits, like ` + "`docker run --rm`" + ` on one
host. orch prints the command's output until it finishes, and exits with its
exit code. Ctrl-C stops and removes the task.

The task runs in a temporary stack. If you are limited to stacks, its name
matches one of your patterns, and your grants and limits apply.`,
		Example: `  orch run-once alpine:3 uname -a
  orch run-once --constraint node.labels.gpu==yes trainer:7 train`,
		Args: cli.AtLeastOne("an image"),
	}
	f.add(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		stack, service := "once-"+strings.ToLower(rand.Text()[:6]), imageName(args[0])
		project, err := f.project(stack, service, args, object{
			"mode": "replicated-job", "restart_policy": object{"condition": "none"},
		})
		if err != nil {
			return cli.Exit(2, "orch: "+err.Error())
		}
		info, err := callerInfo(cmd.Context())
		if err != nil {
			return err
		}
		if project.Name, err = nameWithin(info.GetStacks(), stack); err != nil {
			return err
		}
		options := compose.Options{Deploy: true, OwnSecrets: true}
		if ttl := info.GetMaxTtl().AsDuration(); ttl > 0 {
			options.TTL = ttl.String()
		}
		p, err := importFlags(cmd, project, options)
		if err != nil {
			return err
		}
		job := p.Name + "/" + compose.ServiceName(service)
		return withFiles(p, func(path string) error { return runOnce(cmd, p, path, job) })
	}
	return cmd
}

// characterClass matches a class in a pattern of stacks, and captures its first character.
var characterClass = lazyregexp.New(`\[(.)[^]]*]`)

// nameWithin returns a name for a stack that contains unique and matches one of the patterns, if there are any.
func nameWithin(patterns []string, unique string) (string, error) {
	if len(patterns) == 0 || grants.Matches(patterns, unique) {
		return unique, nil
	}
	for _, pattern := range patterns {
		// Build a name from the pattern: "ci-[ab]-*-?" gives "ci-a-UNIQUE-0". The result is checked, because a pattern
		// may have no "*", or a negated class.
		name := strings.Replace(characterClass.ReplaceAllString(pattern, "$1"), "*", unique, 1)
		name = compose.StackName(strings.NewReplacer("*", "0", "?", "0").Replace(name))
		if strings.Contains(name, unique) && grants.Matches(patterns, name) {
			return name, nil
		}
	}
	return "", fmt.Errorf("cannot create a temporary stack, because you are limited to the stacks %s: use `orch exec` "+
		"or `orch job run` there, or ask an admin for a second operator: "+
		"`orch operator add NAME --role deploy --stack 'NAME-*'`", strings.Join(patterns, ", "))
}

// runOnce deploys a playbook with one job, which is in a file, follows its run and removes all of it.
func runOnce(cmd *cobra.Command, p *compose.Playbook, path, job string) error {
	ctx := cmd.Context()
	evaluated, err := (&language.ParamFlags{}).Evaluate(cmd, path)
	if err != nil {
		return err
	}
	client, err := clients.Connect(ctx)
	if errors.Is(err, clients.ErrNoCluster) {
		announceStart(cmd, err)
		var own *local.Host
		if own, err = local.Start(ctx, local.Options{Alone: true}); err == nil {
			defer own.Close()
			client = own.Client
		}
	}
	if err != nil {
		return err
	}
	request := &api.ApplyRequest{Bundle: evaluated.Bundle, ParamsJson: evaluated.ParamsJSON}
	request.Secrets, err = givenSecrets(cmd, evaluated.Spec.Secrets, "", &language.Projects{Secrets: p.Secrets})
	if err != nil {
		return err
	}
	started := time.Now()
	if _, err := apply(ctx, client, request); err != nil {
		// Whatever its wording, a refusal that names the playbook's parameter needs the name of the flag.
		if strings.Contains(clients.Explain(err), "memory_limit") {
			fmt.Fprintln(cmd.ErrOrStderr(), "With this command, --limit-memory sets memory_limit.")
		}
		return applyError(ctx, client, err)
	}
	run, err := followFirst(cmd, client, job)
	if connect.CodeOf(err) == connect.CodeNotFound {
		return removedEarly(p.Name, evaluated.Spec.Ttl.AsDuration(), time.Since(started))
	}
	if removeErr := removeStack(ctx, client, p.Name); removeErr != nil {
		return errors.Join(err, removeErr)
	}
	switch {
	case ctx.Err() != nil:
		return cli.Exit(130, "orch: interrupted: the task is removed")
	case err != nil:
		return err
	case run.ExitCode > 0: // its output says why
		return &cli.ExitError{Code: int(run.ExitCode)}
	}
	return render.JobError(job, run)
}

// removedEarly returns the error for a command whose stack is gone after some time. ttl is 0 if it had none.
func removedEarly(stack string, ttl, elapsed time.Duration) error {
	if ttl > 0 && elapsed >= ttl {
		return fmt.Errorf("the command was stopped, because its stack %s expired after %s, which is your limit; "+
			"an admin can raise it with `orch operator limit`", stack, span.Format(ttl))
	}
	return fmt.Errorf("the command was stopped, because an operator removed its job from stack %s", stack)
}

// followFirst waits until the first run of a job has started, and follows it.
func followFirst(cmd *cobra.Command, client clients.Cluster, job string) (*api.JobRun, error) {
	_, err := wait.Until(cmd.Context(), wait.Config[bool]{
		Source: wait.PollCluster(50*time.Millisecond, func(ctx context.Context) (hasStarted bool, _ error) {
			r, err := clients.Call(ctx, client.ListJobs, &api.ListJobsRequest{Job: job})
			if connect.CodeOf(err) == connect.CodeNotFound && !isRemoved(err) {
				return false, connect.NewError(connect.CodeUnavailable, errors.New("the cluster has no leader"))
			}
			return err == nil && len(r.Jobs[0].Runs) > 0, err
		}),
		Goal: func(hasStarted bool) bool { return hasStarted },
	})
	if err != nil {
		return nil, err
	}
	return render.FollowJob(cmd, client, job, 1)
}

// isRemoved reports whether the leader doesn't know the job. An engine without a leader may just not have it yet.
func isRemoved(err error) bool {
	e, ok := errors.AsType[*connect.Error](err)
	return ok && e.Code() == connect.CodeNotFound && e.Meta().Get(api.StaleHeader) == ""
}

// removeTimeout is how long the task of `orch run-once` may take to stop.
const removeTimeout = time.Minute

// removeStack removes a stack, also after an interrupt.
func removeStack(ctx context.Context, client clients.Cluster, stack string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), removeTimeout)
	defer cancel()
	request := &api.SetStackRequest{Name: stack, Action: api.StackRemove, Accept: []string{api.RiskEmptyData}}
	_, err := clients.Call(ctx, client.SetStack, request)
	if err == nil {
		err = render.AwaitStopped(ctx, client, stack, 0, io.Discard)
	}
	if err != nil {
		return fmt.Errorf("cannot remove stack %s: %w; `orch stack rm %s` does", stack, err, stack)
	}
	return nil
}
