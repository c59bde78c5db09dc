package deploy

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/internal/build"
	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/local"
	"orch/cmd/internal/render"
	"orch/cmd/orch/language"
	"orch/engine/api"
	"orch/playbooks/compose"
	"orch/playbooks/eval"
)

// runOptions are the flags of `orch run`.
type runOptions struct {
	language.ParamFlags
	buildFlags
	detach  bool
	timeout time.Duration
	output  string
	plan    string // file
	force   bool
	yes     bool
	keep    bool
	replace bool
	noStart bool
	message string
	prune   []string
	source  *api.Source       // of the playbook
	made    *compose.Playbook // from flags instead of a file of the user; nil: none
}

func runCommand() *cobra.Command {
	o := &runOptions{}
	cmd := &cobra.Command{
		Use:   "run [PLAYBOOK]",
		Short: "Try a playbook on this machine, or deploy it if there is a cluster",
		Long: `Deploy a playbook and wait until the cluster runs what it declares.

If there is no cluster, this command starts one on this machine. It keeps the
stack running until Ctrl-C, then stops all tasks and leaves no container,
network or process behind (volumes are kept).

With -d, a context, or a cluster that already runs on this machine, it is the
same as ` + "`orch deploy`" + `, whose help explains confirmations, plans and exit codes.`,
		Example: "  orch run web.star\n  orch run web.star --set tag=v2",
		RunE:    func(cmd *cobra.Command, args []string) error { return o.run(cmd, o.Path(args)) },
	}
	o.Flags(cmd)
	o.ComposeFlags(cmd)
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if o.plan != "" && len(args)+len(o.Files) == 0 {
			return nil
		}
		return o.Args(cmd, args)
	}
	o.addBuildFlags(cmd)
	messageFlag(cmd, &o.message)
	pruneFlag(cmd, &o.prune)
	cmd.Flags().BoolVarP(&o.detach, "detach", "d", false, "leave the cluster running in the background")
	cmd.Flags().DurationVar(&o.timeout, "timeout", 10*time.Minute, "stop waiting after this `time`; 0 waits forever")
	cmd.Flags().StringVarP(&o.output, "output", "o", "text", "text, or json for one event per line")
	cmd.Flags().BoolVar(&o.force, "force", false,
		"deploy even if nodes have no room for the new tasks, or other stacks need what is removed")
	cmd.Flags().BoolVar(&o.keep, "keep", false, "start from the stack's current parameters and replica counts")
	cmd.Flags().BoolVar(&o.replace, "replace", false, "replace a stack that another playbook declared")
	cmd.Flags().BoolVar(&o.noStart, "no-start", false,
		"don't start a new or stopped stack, so that you can restore its volumes first")
	cli.YesFlag(cmd, &o.yes)
	cmd.Flags().StringVar(&o.plan, "plan", "", "deploy exactly the plan in this `file`")
	return cmd
}

func (o *runOptions) run(cmd *cobra.Command, path string) error {
	if err := cli.CheckOutput(o.output, "text", "json"); err != nil {
		return err
	}
	var result *language.Evaluated
	if o.plan != "" && path == "" && o.Given() {
		return cli.Exit(2, "orch: a plan includes its parameters: "+
			"leave --set, --params, --env, --env-file and --profile out, or plan again with them")
	}
	if o.plan != "" && o.prune != nil {
		return cli.Exit(2, "orch: a plan includes the files that it deletes: leave --prune out, or plan again with it")
	}
	if o.plan != "" && o.noStart {
		return cli.Exit(2, "orch: a plan starts its stack: leave out --no-start or --plan")
	}
	if o.plan != "" && (o.rebuild || o.builders != nil || o.imagesFrom != "" || o.refresh != nil) {
		return cli.Exit(2, "orch: a plan includes its images: "+
			"leave --rebuild, --refresh, --builder and --images-from out, or plan again with them")
	}
	if path != "" {
		var err error
		if result, err = o.EvaluateFirst(cmd, path); err != nil {
			return err
		}
	}
	ctx := cmd.Context()
	var own *local.Host
	client, err := clients.Connect(ctx)
	if errors.Is(err, clients.ErrNoCluster) && o.plan == "" {
		announceStart(cmd, err)
		if o.detach {
			client, err = startDetached(ctx)
		} else if own, err = local.Start(ctx, local.Options{Alone: true}); err == nil {
			defer own.Close()
			client = own.Client
		}
	}
	switch {
	case ctx.Err() != nil:
		return errNotDeployed
	case err != nil:
		return err
	}
	if err := o.checkNoStart(ctx, client); err != nil {
		return err
	}
	var builds []*api.BuiltImages
	if result != nil {
		result, err = forCluster(cmd, client, &o.ParamFlags, path, result, o.keep)
	}
	if err == nil && o.plan == "" && o.made == nil { // before the builds, which may take long and write files
		o.source = sourceOf(cmd, path, result)
	}
	if err == nil && o.plan == "" { // first, so that a failed build changes nothing
		builds, err = o.buildAll(cmd, client, result.Result, path)
	}
	if err == nil && o.made != nil {
		result.Projects.Secrets = o.made.Secrets
		err = createImported(ctx, cmd, client, o.made)
	}
	if err == nil {
		err = o.deploy(cmd, client, result, builds, filepath.Dir(path), own != nil)
	}
	if own == nil {
		return err
	}
	if err == nil {
		err = own.WaitForInterrupt(ctx, cmd, o.output)
	}
	if stopErr := own.StopAll(cmd); stopErr != nil && (err == nil || ctx.Err() != nil) {
		return stopErr
	}
	return err
}

// buildAll returns the images of the playbook at path, and builds those that the cluster lacks.
func (o *runOptions) buildAll(
	cmd *cobra.Command, client clients.Cluster, r *eval.Result, path string,
) ([]*api.BuiltImages, error) {
	stack, err := r.Spec, error(nil)
	if o.keep {
		stack, err = withKeptParams(cmd.Context(), client, r)
	}
	var results []build.Result
	if err == nil {
		results, err = o.build(cmd, client, stack, path, false)
	}
	if cmd.Context().Err() != nil {
		return nil, errNotDeployed
	}
	return build.Table(results), err
}

// errNotDeployed is returned if an interrupt comes before the release is sent.
var errNotDeployed = cli.Exit(130, "orch: interrupted: nothing was deployed")

// startDetached starts a cluster of one in the background.
func startDetached(ctx context.Context) (clients.Cluster, error) {
	dir, err := clients.DataDir()
	if err != nil {
		return nil, err
	}
	if _, err := local.StartDaemon(ctx, dir, "engine"); err != nil {
		return nil, err
	}
	client, _ := clients.SocketClients(dir)
	return client, nil
}

// playbookRequest returns the request that deploys a playbook in a folder, without a saved plan.
func (o *runOptions) playbookRequest(
	cmd *cobra.Command, client clients.Cluster, r *language.Evaluated, builds []*api.BuiltImages, dir string,
) (*api.ApplyRequest, error) {
	deleted, err := deletedInGit(cmd, client, r)
	if err != nil {
		return nil, err
	}
	secrets, err := givenSecrets(cmd, r.Spec.Secrets, dir, &r.Projects)
	if err != nil {
		return nil, err
	}
	return &api.ApplyRequest{
		Bundle: r.Bundle, ParamsJson: r.ParamsJSON, Builds: builds, Source: o.source, Secrets: secrets,
		Refresh: o.refresh, Prune: slices.Concat(o.prune, deleted),
	}, nil
}

// deploy creates the release of a playbook in a folder, and waits until it has converged. ephemeral means that the
// cluster ends with this command.
func (o *runOptions) deploy(
	cmd *cobra.Command, client clients.Cluster, r *language.Evaluated, builds []*api.BuiltImages, dir string,
	ephemeral bool,
) error {
	ctx := cmd.Context()
	var request *api.ApplyRequest
	var err error
	if o.plan != "" {
		request, err = o.planRequest(cmd, client, r)
	} else {
		request, err = o.playbookRequest(cmd, client, r, builds, dir)
	}
	if err != nil {
		return err
	}
	request.Force, request.Keep, request.Replace, request.NoStart = o.force, o.keep, o.replace, o.noStart
	request.Source = withMessage(request.Source, o.message)
	request.Confirm, request.GuardData = !o.yes && o.plan == "", !o.yes
	applied, err := apply(ctx, client, request)
	if err == nil && applied.Unconfirmed {
		if err := o.confirm(cmd, applied); err != nil {
			return err
		}
		request.Confirm, request.GuardData = false, false
		request.BaseRelease, request.SpecHash = applied.Release, applied.SpecHash
		applied, err = apply(ctx, client, request)
	}
	if err != nil {
		return applyError(ctx, client, err)
	}
	progress := render.NewProgress(cmd.OutOrStdout(), o.output)
	progress.Ephemeral, progress.Place = ephemeral, cli.Place(cmd)
	progress.Unowned = func(v *api.Volume) { offerAdoption(cmd, client, v, o.yes) }
	if r != nil && o.output != "json" { // Evaluate has printed the others
		applied.Warnings = r.Further(applied.Warnings)
	}
	progress.Release(applied)
	noteUnrecorded(cmd.ErrOrStderr(), request.Source, applied)
	if applied.Stopped {
		fmt.Fprintf(cmd.ErrOrStderr(), "Stack %s is stopped: `orch stack start %[1]s` starts it.\n", applied.Stack)
		return nil
	}
	err = render.WatchStack(ctx, client, applied.Stack, applied.Release, o.timeout, progress)
	if err != nil && ephemeral && ctx.Err() == nil { // print all that is known before the cluster ends
		fmt.Fprintln(cmd.ErrOrStderr(), clients.Explain(err))
		render.PrintFailedOutput(ctx, cmd.ErrOrStderr(), client, applied.Stack)
		fmt.Fprintf(cmd.ErrOrStderr(), "This cluster ends with the command: "+
			"`orch run -d %s` keeps it, with its logs.\n", o.Words(cmd.Flags().Args()))
		return &cli.ExitError{Code: 1}
	}
	return err
}

// answerTimeout is how long an interrupted command still waits for the response to a release that it has sent.
const answerTimeout = 2 * time.Second

// apply sends a release. An interrupt cancels the request only after answerTimeout, so that its result is known.
func apply(ctx context.Context, client clients.Cluster, request *api.ApplyRequest) (*api.ApplyResponse, error) {
	if ctx.Err() != nil {
		return nil, errNotDeployed
	}
	delayed, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(answerTimeout, cancel) })()
	r, err := clients.Call(delayed, client.Apply, request)
	if err != nil && delayed.Err() != nil {
		return nil, cli.Exit(1, "orch: interrupted before the cluster answered: "+
			"`orch stack ls` shows whether it has the release")
	}
	return r, err
}
