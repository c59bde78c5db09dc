package manage

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/engine/api"
	"orch/internal/bytesize"
	"orch/internal/imagearchive"
)

type imagePruneOptions struct {
	dryRun, recent, yes bool
}

func imagePrune() *cobra.Command {
	var o imagePruneOptions
	cmd := &cobra.Command{
		Use: "prune", Short: "Remove unused images from engines and nodes", Args: cli.UpTo(0),
		Long: `Remove unused images now, instead of waiting for automatic cleaning.

Engines keep the images of all kept releases, and those that were pushed in the
last 24 hours, as a release may be about to use them. --recent removes unused
recent pushes, too.

Nodes keep the images of containers and of each stack's current and previous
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
	cli.YesFlag(cmd, &o.yes)
	return cmd
}

func (o imagePruneOptions) run(cmd *cobra.Command, client clients.Cluster) error {
	plan, recent, err := planImagePrune(cmd.Context(), client)
	if err != nil {
		return err
	}
	if o.recent {
		plan.Stored, recent = append(plan.Stored, recent...), nil
	}
	isEmpty := len(plan.Stored)+len(plan.OnNodes) == 0
	if isEmpty {
		fmt.Fprintln(cmd.OutOrStdout(), "There are no images to remove.")
	} else if err := pruneTable(plan).Print(cmd, "table"); err != nil {
		return err
	}
	if len(recent) > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "Keeping %s pushed in the last 24 hours; --recent includes those.\n",
			cli.Counted(len(recent), "unused image"))
	}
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
	r, err := client.PruneImages(cmd.Context(), connect.NewRequest(&api.PruneImagesRequest{Prune: plan}))
	if err != nil {
		return err
	}
	return reportPruned(cmd, r.Msg.Removed)
}

// planImagePrune returns the cluster's plan, and the images that it only leaves out because they were pushed recently.
func planImagePrune(ctx context.Context, client clients.Cluster) (*api.ImagePrune, []*api.Image, error) {
	all, err := client.ListImages(ctx, connect.NewRequest(&api.ListImagesRequest{}))
	if err != nil {
		return nil, nil, err
	}
	r, err := client.PlanImagePrune(ctx, connect.NewRequest(&api.PlanImagePruneRequest{}))
	if err != nil {
		return nil, nil, err
	}
	var recent []*api.Image
	for _, l := range all.Msg.Images {
		isSame := func(image *api.Image) bool { return image.Stack == l.Image.Stack && image.Id == l.Image.Id }
		if len(l.Releases) == 0 && !slices.ContainsFunc(r.Msg.Prune.Stored, isSame) {
			recent = append(recent, l.Image)
		}
	}
	return r.Msg.Prune, recent, nil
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
