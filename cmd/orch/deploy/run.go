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
	"orch/engine/clusterapi/draft"
	"orch/engine/verdict"
	"orch/playbooks/compose"
	"orch/playbooks/eval"
)

// runOptions are the flags of `orch run`.
type runOptions struct {
	language.ParamFlags
	buildFlags
	detach    bool
	timeout   time.Duration
	output    string
	plan      string // file
	force     bool
	yes       bool
	keep      bool
	replace   bool
	noStart   bool
	noWait    bool // only `orch deploy` has this flag
	message   string
	prune     []string
	accept    []string
	source    *api.Source       // of the playbook
	checkout  *api.Checkout     // likewise
	generated *compose.Playbook // from flags instead of a file of the user; nil: none
}

func runCommand() *cobra.Command {
	o := &runOptions{}
	cmd := o.command()
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := o.confirmCluster(cmd); err != nil {
			return err
		}
		return o.run(cmd, o.Path(args))
	}
	return cmd
}

// command returns the texts and flags of `orch run`, which set o.
func (o *runOptions) command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "run [PLAYBOOK]",
		Short: "Try a playbook on this machine, or deploy it if there is a cluster",
		Long: `Deploy a playbook and wait until the cluster runs what it declares.

If there is no cluster, this command starts one on this machine. It keeps the
stack running until Ctrl-C, then stops all tasks and leaves no container,
network or process behind (volumes are kept).

With -d, a context, or a cluster that already runs on this machine, it is the
same as ` + "`orch deploy`" + `, whose help explains confirmations, plans and exit codes.
It asks before it deploys to the default context, unless --context or the
environment names that.`,
		Example: "  orch run web.star\n  orch run web.star --set tag=v2",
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
	cmd.Flags().BoolVar(&o.replace, "replace", false, "replace a stack that another playbook or project declared")
	cmd.Flags().BoolVar(&o.noStart, "no-start", false,
		"don't start a new or stopped stack, so that you can restore its volumes first")
	cli.YesFlag(cmd, &o.yes)
	cli.AcceptFlag(cmd, &o.accept, draft.RiskNames...)
	cmd.Flags().StringVar(&o.plan, "plan", "", "deploy exactly the plan in this `file`")
	return cmd
}

func (o *runOptions) run(cmd *cobra.Command, path string) error {
	if err := cli.CheckOutput(o.output, "text", "json"); err != nil {
		return err
	}
	if err := o.checkPlanFlags(path); err != nil {
		return err
	}
	var result *language.Evaluated // nil with --plan and no playbook
	if path != "" {
		var err error
		if result, err = o.EvaluateFirst(cmd, path); err != nil {
			return err
		}
	}
	ctx := cmd.Context()
	var own *local.Host // the cluster that runs in this process, if there is no other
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
	ephemeral := own != nil
	err = o.buildAndDeploy(cmd, client, result, path, ephemeral)
	if own == nil {
		return err
	}
	if err == nil {
		err = own.WaitForInterrupt(ctx, cmd, o.output)
	}
	// A failure to clean up matters more than an interrupt, but must not hide why the deployment has failed.
	stopErr := own.StopAll(cmd)
	if stopErr != nil && (err == nil || ctx.Err() != nil) {
		return stopErr
	}
	return err
}

// buildAndDeploy adapts a playbook to the cluster, builds its images and deploys it. A saved plan has its images and
// its source already, and r may be nil then. ephemeral is as for deploy.
func (o *runOptions) buildAndDeploy(
	cmd *cobra.Command, client clients.Cluster, r *language.Evaluated, path string, ephemeral bool,
) error {
	var err error
	if r != nil {
		p := purpose{keep: o.keep, startsTasks: !o.noStart}
		if r, err = forCluster(cmd, client, &o.ParamFlags, path, r, p); err != nil {
			return err
		}
	}
	var builds []*api.BuiltImages
	if o.plan == "" {
		// The source is recorded before the builds, which may take long and write files.
		if o.generated == nil {
			o.source = sourceOf(cmd, path, r)
			if o.checkout, err = checkoutOf(cmd, path, o.EnvFiles, r); err != nil {
				return err
			}
		}
		o.projects = r.Projects
		// The builds come before the secrets and the release, so that a failed build changes nothing.
		if builds, err = o.buildAll(cmd, client, r.Result, path); err != nil {
			return err
		}
	}
	// A generated playbook reads no Compose project, so its evaluation has found no values for secrets. givenSecrets
	// takes the stack's own ones from r.Projects, and createImported stores the external ones.
	if o.generated != nil {
		r.Projects.Secrets = o.generated.Secrets
		if err := createImported(cmd.Context(), cmd, client, o.generated); err != nil {
			return err
		}
	}
	return o.deploy(cmd, client, r, builds, filepath.Dir(path), ephemeral)
}

// checkPlanFlags refuses the flags that would change what a saved plan has already decided.
func (o *runOptions) checkPlanFlags(path string) error {
	if o.plan == "" {
		return nil
	}
	if path == "" && o.Given() {
		return cli.Exit(2, "orch: a plan includes its parameters: "+
			"leave --set, --params, --env, --env-file, --profile and -p out, or plan again with them")
	}
	if o.prune != nil {
		return cli.Exit(2, "orch: a plan includes the files that it deletes: leave --prune out, or plan again with it")
	}
	if o.noStart {
		return cli.Exit(2, "orch: a plan starts its stack: leave out --no-start or --plan")
	}
	hasBuildFlag := o.rebuild || o.builders != nil || o.imagesFrom != "" || o.refresh != nil
	if hasBuildFlag {
		return cli.Exit(2, "orch: a plan includes its images: "+
			"leave --rebuild, --refresh, --builder and --images-from out, or plan again with them")
	}
	return nil
}

// buildAll returns the images of the playbook at path, and builds those that the cluster lacks.
func (o *runOptions) buildAll(
	cmd *cobra.Command, client clients.Cluster, r *eval.Result, path string,
) ([]*api.BuiltImages, error) {
	var err error
	stack := r.Spec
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
		Refresh: o.refresh, Prune: slices.Concat(o.prune, deleted), Checkout: o.checkout,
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
	var stack string
	var err error
	if o.plan != "" {
		request, stack, err = o.planRequest(cmd, client, r)
	} else {
		stack = r.Spec.Name
		request, err = o.playbookRequest(cmd, client, r, builds, dir)
	}
	if err != nil {
		return err
	}
	request.Force = o.force
	request.Keep = o.keep
	request.Replace = o.replace
	request.NoStart = o.noStart
	request.Source = withMessage(request.Source, o.message)
	var risksBefore *api.ListNodeRisksResponse
	if o.output == "text" {
		risksBefore = clients.NodeRisks(ctx, client, stack)
	}
	applied, err := o.applyConfirmed(cmd, client, request)
	if err != nil {
		return err
	}
	progress := render.NewProgress(cmd.OutOrStdout(), o.output)
	progress.Ephemeral, progress.Place = ephemeral, cli.Place(cmd)
	progress.Unowned = func(v *api.Volume) { offerAdoption(cmd, client, v, o.yes) }
	if r != nil && o.output != "json" { // leave out the warnings that the local evaluation has printed
		applied.Warnings = r.Further(applied.Warnings)
	}
	progress.Release(applied)
	noteUnrecorded(cmd.ErrOrStderr(), request.Source, applied)
	if applied.Stopped {
		fmt.Fprintf(cmd.ErrOrStderr(), "Stack %s is stopped: `orch stack start %[1]s` starts it.\n", applied.Stack)
		return nil
	}
	if o.noWait {
		fmt.Fprintf(cmd.ErrOrStderr(), "Not waiting for release %d: `orch status %s` shows how it is going.\n",
			applied.Release, applied.Stack)
		return nil
	}
	goal := render.GoalOf(cmd, verdict.Released)
	timeout := render.TimeoutOf(cmd, o.timeout)
	err = render.WatchStack(ctx, client, applied.Stack, applied.Release, goal, timeout, progress)
	if err != nil && ephemeral && ctx.Err() == nil { // print all that is known before the cluster ends
		fmt.Fprintln(cmd.ErrOrStderr(), clients.Explain(err))
		render.PrintFailedOutput(ctx, cmd.ErrOrStderr(), client, applied.Stack)
		fmt.Fprintf(cmd.ErrOrStderr(), "This cluster ends with the command: "+
			"`orch run -d %s` keeps it, with its logs.\n", o.Words(cmd.Flags().Args()))
		return &cli.ExitError{Code: 1}
	}
	if err == nil && risksBefore != nil {
		noteNodeRisks(cmd.ErrOrStderr(), risksBefore, clients.NodeRisks(ctx, client, applied.Stack))
	}
	return err
}

// applyConfirmed sends a release. If the cluster holds it back for a confirmation, it asks and sends it again.
func (o *runOptions) applyConfirmed(
	cmd *cobra.Command, client clients.Cluster, request *api.ApplyRequest,
) (*api.ApplyResponse, error) {
	ctx := cmd.Context()
	request.Confirm = !o.yes
	request.Accept = o.accept
	applied, err := apply(ctx, client, request)
	if err == nil && applied.Unconfirmed {
		if err := o.confirm(cmd, applied); err != nil {
			return nil, err
		}
		request.Confirm = false
		for _, risk := range applied.Risks {
			request.Accept = append(request.Accept, risk.Name)
		}
		// The answer only covers what was shown, and someone may have deployed while the question was open.
		request.BaseRelease, request.SpecHash = applied.Release, applied.SpecHash
		applied, err = apply(ctx, client, request)
	}
	if err != nil {
		return nil, applyError(ctx, client, err)
	}
	return applied, nil
}

// responseTimeout is how long an interrupted command still waits for the response to a release that it has sent.
const responseTimeout = 2 * time.Second

// apply sends a release. An interrupt cancels the request only after responseTimeout, so that its result is known.
func apply(ctx context.Context, client clients.Cluster, request *api.ApplyRequest) (*api.ApplyResponse, error) {
	if ctx.Err() != nil {
		return nil, errNotDeployed
	}
	delayed, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(responseTimeout, cancel) })()
	r, err := clients.Call(delayed, client.Apply, request)
	if err != nil && delayed.Err() != nil {
		return nil, cli.Exit(1, "orch: interrupted before the cluster answered: "+
			"`orch stack ls` shows whether it has the release")
	}
	return r, err
}
