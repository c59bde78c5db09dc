package manage

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/wait"
	"orch/engine/api"
	"orch/internal/span"
)

func secretWatch() *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use: "watch NAME", Short: "Follow the rotation of a secret that several stacks use",
		Long: `Follow the rotation of a secret that several stacks use, or print how the last
one ended. The exit code is 0 if all stacks got the new value.`,
		Args: cli.Exactly("a secret"),
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			status := render.WatchRotation(client, args[0])
			isAny := func(*api.SecretRotation) bool { return true }
			if err := status.Await(cmd.Context(), time.Time{}, isAny); err != nil {
				return err
			}
			r := status.Rotation
			// Only the current step is followed, or none if the rotation has ended.
			first := max(len(r.Steps)-1, 0)
			progress := "is in progress"
			if r.Outcome != "" {
				first = len(r.Steps)
				progress = "has ended"
			}
			fmt.Fprintf(cmd.OutOrStdout(), "The rotation of secret %s to version %s, started by %s, %s.\n",
				r.Name, render.ShortDigest(r.Digest), r.By, progress)
			f := rotationFollower{Command: cmd, client: client, timeout: timeout, started: r, status: status}
			return f.follow(first)
		}),
	}
	timeoutFlag(cmd, &timeout)
	return cmd
}

// rotationFollower prints the progress of a rotation that the leader carries out.
type rotationFollower struct {
	*cobra.Command
	client  clients.Cluster
	timeout time.Duration       // for each step; 0: none
	started *api.SecretRotation // which one it follows
	status  *render.Rotation
	cause   error // the failure that has stopped the rotation or turned it back, if the follower saw it
}

// follow prints the steps from the one with this index on, and returns the rotation's result.
func (f *rotationFollower) follow(first int) error {
	for i := first; ; i++ {
		hasStep := func(r *api.SecretRotation) bool { return i < len(r.Steps) }
		if err := f.await(f.deadline(), nil, hasStep); err != nil {
			return err
		}
		if !hasStep(f.status.Rotation) {
			return f.result(f.status.Rotation)
		}
		if err := f.followStep(i); err != nil {
			return err
		}
	}
}

func (f *rotationFollower) deadline() time.Time {
	if f.timeout <= 0 {
		return time.Time{}
	}
	return time.Now().Add(f.timeout)
}

// followStep prints a step until it has ended. It only returns an error if the follower has to give up.
func (f *rotationFollower) followStep(i int) error {
	step, deadline := f.status.Rotation.Steps[i], f.deadline()
	if step.Phase == api.PhaseRollback {
		fmt.Fprintf(f.OutOrStdout(), "Rolling stack %s back to the previous value.\n", step.Stack)
	}
	var failure error
	if !step.Refused { // a refused step has no release to follow
		failure = follow(f.Command, f.client, &api.ApplyResponse{
			Stack: step.Stack, Release: step.Release, Changed: len(step.Changes) > 0, Changes: step.Changes,
			Stopped: step.Stopped,
		}, f.timeout)
	}
	if !errors.Is(failure, wait.ErrTimeout) {
		deadline = f.deadline() // the release may have taken longer, as its timeout leaves out the stops of tasks
	}
	// The leader's verdict counts; what this command saw only explains it.
	hasEnded := func(r *api.SecretRotation) bool { return r.Steps[i].Outcome != "" }
	if err := f.await(deadline, failure, hasEnded); err != nil {
		return err
	}
	step = f.status.Rotation.Steps[i]
	if step.Outcome == api.OutcomeSucceeded {
		return nil
	}
	switch {
	case step.Outcome == api.OutcomeSuperseded:
		fmt.Fprintf(f.OutOrStdout(), "Stack %s was changed meanwhile; the rotation continues.\n", step.Stack)
	case step.Phase == api.PhaseRollback:
		f.printError(cmp.Or(failure, f.failureOf(step)))
	default:
		f.cause = failure // result reports it last, after any rollbacks
	}
	return nil
}

// await waits until isDone returns true, or the rotation has ended or been replaced. releaseErr is the error from
// following the step's release, or nil. If the wait fails too, that is the better explanation.
func (f *rotationFollower) await(deadline time.Time, releaseErr error, isDone func(*api.SecretRotation) bool) error {
	name := f.started.Name
	// The number is compared first: isDone may index Steps, of which a newer rotation may have fewer.
	err := f.status.Await(f.Context(), deadline, func(r *api.SecretRotation) bool {
		return r.Number != f.started.Number || r.Outcome != "" || isDone(r)
	})
	continues := fmt.Sprintf("rotation of secret %s continues in the cluster; `orch secret watch %s` follows it",
		name, name)
	switch {
	case f.Context().Err() != nil:
		return cli.Exit(1, "orch: stopped waiting: the "+continues)
	case connect.CodeOf(err) == connect.CodeNotFound:
		return err
	case errors.Is(err, wait.ErrTimeout) && releaseErr == nil:
		return fmt.Errorf("no progress within %s: the %s", span.Format(f.timeout), continues)
	case err != nil:
		fmt.Fprintf(f.ErrOrStderr(), "The %s.\n", continues)
		return cmp.Or(releaseErr, err)
	case f.status.Rotation.Number != f.started.Number:
		return fmt.Errorf("a newer rotation of secret %s, started by %s, replaced this one: `orch secret "+
			"watch %s` follows it", name, f.status.Rotation.By, name)
	}
	return nil
}

// result reports how a rotation has ended.
func (f *rotationFollower) result(r *api.SecretRotation) error {
	var notRolledBack []string
	for _, step := range r.Steps {
		switch failed := step.Outcome == api.OutcomeFailed || step.Outcome == api.OutcomeRolledBack; {
		case failed && step.Phase == api.PhaseRollback:
			notRolledBack = append(notRolledBack, step.Stack)
		case failed:
			f.cause = cmp.Or(f.cause, f.failureOf(step))
		}
	}
	switch {
	case r.Outcome == api.OutcomeSucceeded:
		// After `orch secret create --replace`, the digest stays the same, but services still get a new value.
		released := slices.ContainsFunc(r.Steps, func(s *api.SecretRotationStep) bool { return len(s.Changes) > 0 })
		return reportRotated(f.Command, r.Name, r.Digest, released || r.Digest != r.Replaced)
	case r.Outcome == api.OutcomeSuperseded:
		if f.cause != nil {
			f.printError(f.cause)
		}
		return fmt.Errorf("secret %s was given another value in the meantime, which ended its rotation: `orch secret "+
			"ls` shows which services use which version", r.Name)
	case r.Phase == api.PhaseRollback:
		reportReturned(f.Command, r.Name, r.Replaced)
		if len(notRolledBack) > 0 {
			fmt.Fprintf(f.ErrOrStderr(), "Stacks that may still use the new value of secret %s: %s. "+
				"They get the earlier one with their next release.\n", r.Name, strings.Join(notRolledBack, ", "))
		}
	case len(r.Pending) > 0:
		fmt.Fprintf(f.ErrOrStderr(), "Stacks that may still use the earlier value of secret %s: %s. Run the command "+
			"again to update them.\n", r.Name, strings.Join(r.Pending, ", "))
	}
	return f.cause
}

// failureOf returns why a step has failed, for a follower that didn't see its release fail.
func (f *rotationFollower) failureOf(step *api.SecretRotationStep) error {
	if step.Refused {
		why := cmp.Or(f.status.Refusals[step.Stack], "the obstacle is gone now")
		return fmt.Errorf("cannot release stack %s: %s", step.Stack, why)
	}
	what := "failed"
	if step.Outcome == api.OutcomeRolledBack {
		what = "was rolled back"
	}
	return fmt.Errorf("release %d of stack %s %s: `orch stack releases %s` says why",
		step.Release, step.Stack, what, step.Stack)
}

// printError prints an error that doesn't end the command.
func (f *rotationFollower) printError(err error) {
	fmt.Fprintln(f.ErrOrStderr(), "orch: "+strings.TrimPrefix(clients.Explain(err), "orch: "))
}
