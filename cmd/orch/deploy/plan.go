package deploy

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/internal/build"
	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/orch/language"
	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/security/confine"
	"orch/engine/security/redact"
	"orch/engine/simulate"
	"orch/engine/spec"
	"orch/engine/state/phrase"
	"orch/playbooks/eval"
)

func planCommand() *cobra.Command {
	in := &language.ParamFlags{}
	var output, file, message string
	var builds buildFlags
	var prune []string
	cmd := &cobra.Command{
		Use: "plan PLAYBOOK", Short: "Show what deploying a playbook would change",
		Long: `Compare a playbook with the cluster and print the changes, field by field, each
with its place in the playbook. Then print what the strategy of each rollout
would do if nothing fails, and the nodes that new tasks would be scheduled to:
both are simulated on a copy of the cluster. Without a cluster, everything is
new.

--out saves the plan. ` + "`orch deploy --plan FILE`" + ` deploys exactly this plan, or
refuses if there is a newer release or the rollouts would take different steps
by then. The saved plan includes the Git commit, --message, and all files that
the playbook reads, so store it like a secret.

The values of variables, commands and configs are only printed on a terminal
outside CI, or with --show-values. Secrets never are.

Without --out, nothing is built: the plan says which images would be. With it,
they are built and pushed, and the saved plan names them.

-o markdown prints a comment for a pull request: the changes, the URLs, what
reaches the hosts, and when the stack expires. It leaves out the values of
variables, commands and configs.

Exits with 0 if there are no changes and with 3 if there are. Exits with 1 if a
rollout would fail, or if services in other stacks need something that would be
removed.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := cli.CheckOutput(output, "text", "json", "markdown"); err != nil {
				return err
			}
			path := in.Path(args)
			r, err := in.EvaluateFirst(cmd, path)
			if err != nil {
				return err
			}
			client, err := connectIfAny(cmd.Context())
			if err != nil {
				return err
			}
			if r, err = forCluster(cmd, client, in, path, r, purpose{}); err != nil {
				return err
			}
			source := sourceOf(cmd, path, r)
			checkout, err := checkoutOf(cmd, path, in.EnvFiles, r)
			if err != nil {
				return err
			}
			deleted, err := deletedInGit(cmd, client, r)
			if err != nil {
				return err
			}
			prune = append(prune, deleted...)
			dryRun := file == "" // a saved plan names its images, so they have to be built
			plan, cluster, err := planFor(cmd, client, r, path, checkout, builds, prune, dryRun)
			switch {
			case err != nil:
				return err
			case cluster == "" && file != "":
				return cli.Exit(1, "orch: --out needs a cluster to plan for, and no cluster runs here")
			case cluster == "":
				fmt.Fprintln(cmd.ErrOrStderr(), noCluster)
			}
			plan.Source = withMessage(source, message)
			if file != "" {
				if err := writePlan(file, cluster, filepath.Dir(path), plan, r, checkout, prune); err != nil {
					return err
				}
				build.AdviseOn(cmd.ErrOrStderr(), r.Spec, filepath.Dir(path), file)
			}
			if err := printPlanAs(cmd, client, plan, output); err != nil {
				return err
			}
			return planExit(plan, output)
		},
	}
	in.Flags(cmd)
	in.ComposeFlags(cmd)
	builds.addBuildFlags(cmd)
	messageFlag(cmd, &message)
	pruneFlag(cmd, &prune)
	cmd.Flags().StringVarP(&output, "output", "o", "text", "text, json or markdown")
	cmd.Flags().StringVar(&file, "out", "", "save the plan to a `file`, for orch deploy --plan")
	return cmd
}

// planExit returns how `orch plan` exits: with 1 if the deployment would fail, and with 3 if it would change something.
func planExit(plan *api.Plan, output string) error {
	if why := whyPlanFails(plan); why != "" {
		if output == "json" {
			return &cli.ExitError{Code: 1} // the reason is in the JSON
		}
		return cli.Exit(1, "orch: "+why)
	}
	if len(plan.Changes) > 0 {
		return &cli.ExitError{Code: 3}
	}
	return nil
}

// whyPlanFails returns why deploying a plan would be refused or fail, or "".
func whyPlanFails(plan *api.Plan) string {
	if len(plan.Broken) > 0 {
		return "`orch deploy` refuses this without --force: " + strings.Join(plan.Broken, "; ")
	}
	if r := failingRollout(plan); r != nil {
		return fmt.Sprintf("in the simulation, the rollout of %s %s: %s",
			r.Service, phrase.Outcome(r.Outcome), r.Reason)
	}
	return ""
}

// printPlanAs prints a plan in a format of --output. client is nil if no cluster runs here.
func printPlanAs(cmd *cobra.Command, client clients.Cluster, plan *api.Plan, output string) error {
	if output == "json" {
		return cli.PrintMessages(cmd, []*api.Plan{plan})
	}
	plan, note, err := render.PlanAfterFailure(cmd.Context(), client, plan)
	if err != nil {
		return err
	}
	defer fmt.Fprint(cmd.OutOrStdout(), note)
	switch output {
	case "markdown":
		var ports *api.RouteSettings
		if client != nil {
			r, err := clients.Call(cmd.Context(), client.GetRouteSettings, &api.GetRouteSettingsRequest{})
			if err != nil {
				return err
			}
			ports = r.Settings
		}
		render.PrintPlanMarkdown(cmd.OutOrStdout(), plan, ports, time.Now())
	default:
		render.PrintPlan(cmd.OutOrStdout(), plan)
		return printPins(cmd, client, plan)
	}
	return nil
}

// printPins prints the services whose counts are pinned, which no release changes.
func printPins(cmd *cobra.Command, client clients.Cluster, plan *api.Plan) error {
	hasAutoscale := func(s *api.ServiceSpec) bool { return s.GetAutoscale() != nil }
	if plan.BaseRelease == 0 || !slices.ContainsFunc(plan.Spec.GetServices(), hasAutoscale) {
		return nil
	}
	r, err := clients.Call(cmd.Context(), client.ListServices, &api.ListServicesRequest{Stack: plan.Stack})
	if err != nil {
		return err
	}
	gap := "\n"
	for _, stack := range r.Stacks {
		for _, s := range stack.Services {
			if next := spec.Find(plan.Spec.Services, s.Name); s.Pinned && hasAutoscale(next) {
				id, count := spec.ServiceID(plan.Stack, s.Name), min(s.Want, next.Autoscale.Max)
				fmt.Fprintf(cmd.OutOrStdout(), "%sService %s stays %s.\n", gap, id, render.PinnedText(id, count))
				gap = ""
			}
		}
	}
	return nil
}

const noCluster = "No cluster runs here: everything is new."

// connectIfAny returns a client of the cluster, or nil if none runs here.
func connectIfAny(ctx context.Context) (clients.Cluster, error) {
	client, err := clients.Connect(ctx)
	// A cluster whose daemon has died still has its stacks, so a plan must not show them as new.
	hasNoCluster := errors.Is(err, clients.ErrNoCluster) && !errors.Is(err, clients.ErrDaemonDied)
	if hasNoCluster || errors.Is(err, clients.ErrNeedsLinux) {
		return nil, nil
	}
	return client, err
}

// planFor returns what deploying the playbook at path would change, and the id of the cluster, or "" if no cluster
// runs here. Unless dryRun is set, it builds and pushes the images that the cluster lacks.
func planFor(
	cmd *cobra.Command, client clients.Cluster, r *language.Evaluated, path string, checkout *api.Checkout,
	builds buildFlags, prune []string, dryRun bool,
) (plan *api.Plan, cluster string, err error) {
	ctx := cmd.Context()
	if client == nil {
		for _, w := range draft.UndecidedCopies(r.Spec) {
			fmt.Fprintln(cmd.ErrOrStderr(), w)
		}
		plan = &api.Plan{
			Stack: r.Spec.Name, Changes: spec.Changes(nil, r.Spec), Builds: firstBuilds(r.Spec),
			Spec: spec.WithoutSensitive(r.Spec, knownSecrets(r)), Reaches: confine.Reaches(r.Spec),
		}
		if clients.HidesValues(ctx) {
			plan = redact.Fields(plan)
		}
		return plan, "", nil
	}
	builds.projects = r.Projects
	results, err := builds.build(cmd, client, r.Spec, path, dryRun)
	if err != nil {
		return nil, "", err
	}
	request := &api.PlanRequest{
		Bundle: r.Bundle, ParamsJson: r.ParamsJSON, Builds: build.Table(results), Refresh: builds.refresh, Prune: prune,
		Checkout: checkout,
	}
	if request.Secrets, err = givenSecrets(cmd, r.Spec.Secrets, filepath.Dir(path), &r.Projects); err != nil {
		return nil, "", err
	}
	res, err := clients.Call(ctx, client.Plan, request)
	if err != nil {
		return nil, "", applyError(ctx, client, err)
	}
	for _, w := range r.Further(res.Plan.Warnings) { // Evaluate has printed the others
		fmt.Fprintln(cmd.ErrOrStderr(), w)
	}
	info, err := clients.Call(ctx, client.Info, &api.InfoRequest{})
	if err != nil {
		return nil, "", err
	}
	return res.Plan, info.Cluster.GetId(), nil
}

// knownSecrets returns the values of the secrets that this machine knows.
func knownSecrets(r *language.Evaluated) (values [][]byte) {
	for _, s := range r.Projects.Secrets {
		if !s.Own || !s.Known {
			continue
		}
		// With a cluster, planFor has already failed if a secret is unreadable. A plan without one doesn't need that
		// secret, but must still conceal the configs that contain the others.
		if value, err := secretValue(s); err == nil {
			values = append(values, value)
		}
	}
	return values
}

// firstBuilds returns the builds of a stack for a cluster that would start on this machine.
func firstBuilds(stack *api.StackSpec) (all []*api.PlannedBuild) {
	for _, b := range spec.Builds(stack) {
		planned := &api.PlannedBuild{Key: b.Key, Name: spec.BuildName(b.Spec), Unbuilt: b.Spec.Platforms}
		if len(planned.Unbuilt) == 0 {
			planned.Unbuilt = []string{"linux/" + runtime.GOARCH}
		}
		for _, svc := range b.Services {
			planned.Services = append(planned.Services, svc.Name)
		}
		all = append(all, planned)
	}
	return all
}

// PrintPlan prints what deploying a playbook would change. Without a cluster, it also prints the events of a simulated
// first release.
func PrintPlan(cmd *cobra.Command, r *eval.Result) error {
	client, err := connectIfAny(cmd.Context())
	if err != nil {
		return err
	}
	plan, cluster, err := planFor(cmd, client, &language.Evaluated{Result: r}, "", nil, buildFlags{}, nil, true)
	if err != nil {
		return err
	}
	out := cmd.OutOrStdout()
	if cluster != "" {
		render.PrintPlan(out, plan)
		return nil
	}
	fmt.Fprintln(out, noCluster)
	render.PrintPlan(out, plan)
	events, result, err := simulate.First(simulate.Source{Spec: r.Spec, Bundle: r.Bundle, ParamsJSON: r.ParamsJSON})
	if err != nil {
		return fmt.Errorf("the simulated release fails: %w", err)
	}
	fmt.Fprintf(out, "\nIn a simulation on one host, the release %s:\n", result)
	for _, e := range events {
		fmt.Fprintln(out, "  "+e)
	}
	return nil
}

// failingRollout returns a rollout that wouldn't succeed, or nil.
func failingRollout(p *api.Plan) *api.PlannedRollout {
	return cli.First(p.Rollouts, func(r *api.PlannedRollout) bool {
		return r.Outcome != "" && r.Outcome != api.OutcomeSucceeded
	})
}
