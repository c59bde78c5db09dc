package deploy

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/build"
	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/orch/language"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/playbooks/compose"
)

// buildFlags are the flags of the commands that build images.
type buildFlags struct {
	rebuild    bool
	refresh    []string
	imagesFrom string
	builders   build.Builders
	projects   language.Projects // of the playbook, for their secrets; no flag sets them
}

func (f *buildFlags) addBuildFlags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.rebuild, "rebuild", false, "build unchanged sources again, without Docker's cache")
	cmd.Flags().StringSliceVar(&f.refresh, "refresh", nil,
		"give this `SERVICE` the newest image of its tag or base,\nand the newest scripts of orch's library")
	cmd.Flags().StringVar(&f.imagesFrom, "images-from", "", "take this `STACK`'s images instead of building")
	cmd.Flags().Var(&f.builders, "builder",
		"build for an architecture on another Docker,\nsuch as arm64=ssh://host; may be repeated")
}

// build returns the images of a stack whose playbook is at path. Unless dryRun is set, it builds and pushes those that
// the cluster lacks.
func (f buildFlags) build(
	cmd *cobra.Command, client clients.Cluster, stack *api.StackSpec, path string, dryRun bool,
) ([]build.Result, error) {
	if err := f.checkImagesFrom(cmd, client, stack); err != nil {
		return nil, err
	}
	if err := f.checkRefresh(cmd.Context(), client, stack); err != nil {
		return nil, err
	}
	log := cmd.ErrOrStderr()
	store := build.Cluster{Client: client, Stack: stack, From: f.imagesFrom, Progress: log}
	return build.Run(cmd.Context(), store, stack, build.Options{
		Dir: filepath.Dir(path), Playbook: path, Rebuild: f.rebuild, DryRun: dryRun, Builders: f.builders, Log: log,
		From: f.imagesFrom, Refresh: f.refresh,
		Variables: f.projects.BuildVariables, ProjectSecrets: f.projects.SecretFiles(),
	})
}

// chooseBuilds decides for the services of Compose projects that have both build and image. client may be nil.
func chooseBuilds(
	ctx context.Context, client clients.Cluster, t *compose.Target, r *language.Evaluated, keep bool,
) (err error) {
	next := r.Spec
	if client == nil || t.OldEngines || len(r.Projects.Buildable) == 0 {
		return nil
	}
	if keep {
		if next, _, err = evaluateKept(ctx, client, r.Result); err != nil {
			return err
		}
	}
	return t.ChooseBuilds(next, r.Projects.Buildable, func(stack *api.StackSpec) ([]*api.ImageLookup, error) {
		found, err := clients.Call(ctx, client.FindImages, &api.FindImagesRequest{Spec: stack, LookUp: true})
		if err != nil {
			return nil, fmt.Errorf("cannot look for the image of service %s, which `pull_policy: build` would build "+
				"without looking: %w", stack.Services[0].Name, err)
		}
		return found.Lookups, nil
	})
}

// checkMissingImages returns an error if a stack needs the image of a Compose build that orch can't do, and the
// cluster can't get it. If no task starts yet it only warns, as CI may push the image after the plan. client may be
// nil.
func checkMissingImages(
	cmd *cobra.Command, client clients.Cluster, r *language.Evaluated, stack *api.StackSpec, p purpose,
) error {
	target := r.Target()
	if client == nil || target.OldEngines || len(r.Projects.Unsupported) == 0 {
		return nil
	}
	if target.Stack != nil {
		request := &api.ListServicesRequest{Stack: target.Stack.Name}
		shown, err := clients.Call(cmd.Context(), client.ListServices, request)
		if err != nil {
			return fmt.Errorf("cannot find out whether stack %s is stopped: %w", target.Stack.Name, err)
		}
		target.IsStopped = slices.ContainsFunc(shown.Stacks, (*api.StackStatus).GetStopped)
	}
	lookUp := func(query *api.StackSpec) ([]*api.ImageLookup, error) {
		found, err := clients.Call(cmd.Context(), client.FindImages, &api.FindImagesRequest{Spec: query, LookUp: true})
		switch {
		case connect.CodeOf(err) == connect.CodePermissionDenied:
			return nil, nil // the caller may still be allowed to plan, and a deployment is refused anyway
		case err != nil:
			return nil, fmt.Errorf("cannot look for the image of service %s: %w", query.Services[0].Name, err)
		}
		return found.Lookups, nil
	}
	err := target.RefuseMissingImages(stack, r.Projects.Unsupported, lookUp)
	missing, isMissing := errors.AsType[*compose.Error](err)
	if !isMissing {
		return err
	}
	if p.startsTasks {
		return cli.Exit(1, "orch: nothing was changed, because an image is missing:\n"+missing.Error())
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "warning: the stack can't start while an image is missing:\n%v\n", missing)
	return nil
}

// offersImages is the command set since which all engines offer the images of other stacks.
const offersImages = 12

// checkImagesFrom returns an error if --images-from would have no effect.
func (f buildFlags) checkImagesFrom(cmd *cobra.Command, client clients.Cluster, stack *api.StackSpec) error {
	switch {
	case !cmd.Flags().Changed("images-from"):
		return nil
	case f.imagesFrom == "":
		return cli.Exit(2, "orch: --images-from needs the name of a stack")
	case f.rebuild:
		return cli.Exit(2, "orch: --images-from takes images instead of building them: leave it or --rebuild out")
	case len(spec.Builds(stack)) == 0:
		return cli.Exit(2, "orch: --images-from only takes built images, and the playbook has no build(): leave it out")
	}
	info, err := clients.Call(cmd.Context(), client.Info, &api.InfoRequest{})
	if err == nil && info.Cluster.GetVersion() < offersImages {
		return errors.New("--images-from needs a newer orch on the cluster: `orch upgrade` installs it")
	}
	return err
}

// builtImage is an element of the output of `orch build -o json`.
type builtImage struct {
	Stack    string   `json:"stack"`
	Build    string   `json:"build"`
	Services []string `json:"services"`
	Platform string   `json:"platform"`
	ID       string   `json:"id"`
	Built    bool     `json:"built"` // false: the cluster had an image of the source
}

func buildCommand() *cobra.Command {
	in := &language.ParamFlags{}
	var flags buildFlags
	var output string
	cmd := &cobra.Command{
		Use: "build PLAYBOOK", Short: "Build a playbook's images and push them to the cluster",
		Long: `Build the images that a playbook declares with build(), and push them to the
cluster without deploying them. ` + "`orch deploy`" + ` does the same before it deploys.

The program docker builds them on this machine, once for each platform of the
nodes that may run them. --builder picks another machine's Docker for an
architecture. Only the layers that the cluster lacks are sent.

Nothing is built if the stack has an image of the same source: the context after
.dockerignore, the Dockerfile, the target and the arguments. The source doesn't
include pulled base images, downloads or the values of secrets; to pick up a
change in those, use --refresh SERVICE. --rebuild builds all images again, but
pulls no base image.

If another stack that you may deploy has an image of the source, that is taken
instead, so production runs what staging has tested. orch says if it only does
that with --images-from, as for a build with secrets.

The cluster keeps an image that no release uses for 24 hours. Exits with 1 if a
build fails, and with 2 if the playbook is invalid.`,
		Example: "  orch build web.star\n  orch build web.star --builder arm64=ssh://ci@arm.example.com",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := cli.CheckOutput(output, "text", "json"); err != nil {
				return err
			}
			path := in.Path(args)
			r, err := in.EvaluateFirst(cmd, path)
			if err != nil {
				return err
			}
			client, err := clients.Connect(cmd.Context())
			if err != nil {
				return err
			}
			if r, err = evaluateFor(cmd, client, in, path, r, false); err != nil {
				return err
			}
			r.Projects.PrintNotes(cmd)
			flags.projects = r.Projects
			results, err := flags.build(cmd, client, r.Spec, path, false)
			if err != nil {
				return err
			}
			return printBuilt(cmd, r.Spec.Name, results, output)
		},
	}
	in.Flags(cmd)
	in.ComposeFlags(cmd)
	flags.addBuildFlags(cmd)
	cmd.Flags().StringVarP(&output, "output", "o", "text", "text or json")
	return cmd
}

func printBuilt(cmd *cobra.Command, stack string, results []build.Result, output string) error {
	all := []builtImage{}
	table := cli.Table{Header: []string{"BUILD", "SERVICES", "PLATFORM", "IMAGE", "STATUS"}}
	for _, r := range results {
		for _, image := range r.Images {
			isBuilt, status := slices.Contains(r.Built, image.Platform), "unchanged"
			if isBuilt {
				status = "built"
			} else if slices.ContainsFunc(r.Taken, func(ref *api.ImageRef) bool { return ref.Id == image.Id }) {
				status = "taken"
			}
			all = append(all, builtImage{stack, r.Name, r.Services, image.Platform, image.Id, isBuilt})
			id := cli.ShortID(strings.TrimPrefix(image.Id, "sha256:"))
			table.Add(r.Name, strings.Join(r.Services, ","), image.Platform, id, status)
		}
	}
	switch {
	case output == "json":
		return cli.PrintJSON(cmd, all)
	case len(all) == 0:
		fmt.Fprintln(cmd.ErrOrStderr(), "The playbook has nothing to build; see `orch doc build`.")
		return nil
	}
	return table.Print(cmd, "table")
}
