package manage

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/engine/api"
	"orch/internal/bytesize"
	"orch/internal/imagearchive"
)

type imagePruneOptions struct {
	dryRun, recent, oldReleases, yes bool
}

func imagePrune() *cobra.Command {
	var o imagePruneOptions
	cmd := &cobra.Command{
		Use: "prune", Short: "Remove unused images from engines and nodes", Args: cli.UpTo(0),
		Long: `Remove unused images now, instead of waiting for automatic cleaning.

Engines keep the images of all kept releases, and those that were pushed in the
last 24 hours, as a release may be about to use them. --recent removes unused
recent pushes, too. --old-releases also removes the images of older and failed
releases, so you can't roll back to those any more. What a stack runs and what a
plain ` + "`orch rollback`" + ` would deploy always stay. The command lists what keeps
each image that remains on the engines.

Nodes keep the images of running tasks and of each stack's current and previous
release. They only remove images that orch has loaded or pulled, and never
delete one that you have tagged.

Asks for confirmation; without a terminal, it needs --yes.`,
		Example: "  orch image prune --dry-run\n  orch image prune --recent --yes",
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, _ []string) error {
		return o.run(cmd, client)
	})
	cmd.Flags().BoolVar(&o.dryRun, "dry-run", false, "only list what would be removed")
	cmd.Flags().BoolVar(&o.recent, "recent", false, "also remove unused pushes of the last 24 hours")
	cmd.Flags().BoolVar(&o.oldReleases, "old-releases", false, "also remove images that only older releases use")
	cli.YesFlag(cmd, &o.yes)
	return cmd
}

func (o imagePruneOptions) run(cmd *cobra.Command, client clients.Cluster) error {
	plan, listed, err := planImagePrune(cmd.Context(), client)
	if err != nil {
		return err
	}
	var kept, old []*api.ListedImage
	for _, l := range listed {
		switch {
		case l.KeptFor == api.KeptForHistory && o.oldReleases:
			plan.Stored = append(plan.Stored, l.Image)
			old = append(old, l)
		case l.KeptFor == api.KeptForPush && o.recent:
			plan.Stored = append(plan.Stored, l.Image)
		case l.KeptFor == "" && o.oldReleases: // engines of 0.1.0 don't say whether only old releases use it
			return errors.New("--old-releases needs a newer orch on the cluster: `orch upgrade` installs it")
		default:
			kept = append(kept, l)
		}
	}
	isEmpty := len(plan.Stored)+len(plan.OnNodes) == 0
	if isEmpty {
		fmt.Fprintln(cmd.OutOrStdout(), "There are no images to remove.")
	} else if err := pruneTable(plan).Print(cmd, "table"); err != nil {
		return err
	}
	render.PrintKeptImages(cmd.ErrOrStderr(), kept)
	render.PrintLostRollbacks(cmd.ErrOrStderr(), old)
	printSilentNodes(cmd, plan.Silent)
	switch {
	case isEmpty:
		return nil
	case o.dryRun:
		return cli.Report(cmd, nil, "Would remove %s.", render.CountImages(plan))
	}
	if err := cli.Confirm(cmd, o.yes, fmt.Sprintf("Remove %s?", render.CountImages(plan))); err != nil {
		return err
	}
	request := &api.PruneImagesRequest{Prune: plan, OldReleases: o.oldReleases}
	r, err := clients.Call(cmd.Context(), client.PruneImages, request)
	if err != nil {
		return err
	}
	return reportPruned(cmd, r.Removed)
}

// planImagePrune returns the cluster's plan, and the stored images that it leaves out.
func planImagePrune(ctx context.Context, client clients.Cluster) (*api.ImagePrune, []*api.ListedImage, error) {
	all, err := clients.Call(ctx, client.ListImages, &api.ListImagesRequest{})
	if err != nil {
		return nil, nil, err
	}
	r, err := clients.Call(ctx, client.PlanImagePrune, &api.PlanImagePruneRequest{})
	if err != nil {
		return nil, nil, err
	}
	var others []*api.ListedImage
	for _, l := range all.Images {
		isSame := func(image *api.Image) bool { return image.Stack == l.Image.Stack && image.Id == l.Image.Id }
		if l.KeptFor == "" && len(l.Releases) == 0 { // engines of 0.1.0 give no reasons
			l.KeptFor = api.KeptForPush
		}
		if !slices.ContainsFunc(r.Prune.Stored, isSame) {
			others = append(others, l)
		}
	}
	return r.Prune, others, nil
}

func pruneTable(plan *api.ImagePrune) *cli.Table {
	t := &cli.Table{Header: []string{"ID", "IMAGE", "ON", "SIZE", "UNUSED FOR"}}
	for _, image := range plan.Stored {
		t.Add(imagearchive.ShortID(image.Id), "build of "+image.Stack, "engines",
			bytesize.Short(render.ImageSize(image)), "-")
	}
	for _, image := range plan.OnNodes {
		id, name := render.SplitImageKey(image.Key)
		t.Add(id, name, "node "+image.Node, bytesize.Short(image.Size), cli.Ago(image.UsedAt))
	}
	return t
}

// reportPruned prints what was removed, and returns an error for what could not be.
func reportPruned(cmd *cobra.Command, result *api.ImagePrune) error {
	var failed []error
	removed := &api.ImagePrune{Stored: result.Stored}
	for _, image := range result.OnNodes {
		if image.Removed {
			removed.OnNodes = append(removed.OnNodes, image)
			continue
		}
		failed = append(failed, fmt.Errorf("cannot remove %s from node %s: %s", image.Key, image.Node, image.Error))
	}
	fmt.Fprintf(cmd.OutOrStdout(), "Removed %s.\n", render.CountImages(removed))
	printSilentNodes(cmd, result.Silent)
	return errors.Join(failed...)
}
