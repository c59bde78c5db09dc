package manage

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/internal/bytesize"
	"orch/internal/imagearchive"
)

func imageCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "image", Short: "List images, find outdated ones and remove unused ones",
		Long: `The engines store the images that playbooks build (` + "`orch doc build`" + `). Nodes load
those, and pull all others from registries. Both remove unused images
automatically.`,
	}
	cmd.AddCommand(imageLs(), imageOutdated(), imageChecks(), imagePrune())
	return cmd
}

func imageLs() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use: "ls [STACK]", Short: "List images with their releases and copies", Args: cli.UpTo(1),
		Long: `List the images that the engines store, newest first for each stack, and then
those that orch has pulled from registries.

SIZE is uncompressed, and includes layers that images share. RELEASES lists the
kept releases that use a stored image; a pulled image is "in use" if a prune
would leave it. ENGINES and NODES count the complete copies; -o wide names them.`,
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
		request := &api.ListImagesRequest{Stack: strings.Join(args, "")}
		r, err := clients.Call(cmd.Context(), client.ListImages, request)
		switch {
		case err != nil:
			return err
		case output == "json":
			return cli.PrintMessage(cmd, r)
		}
		defer printSilentNodes(cmd, r.Silent)
		return imageTable(r).Print(cmd, output)
	})
	cli.OutputFlag(cmd, &output)
	return cmd
}

func imageTable(r *api.ListImagesResponse) *cli.Table {
	t := &cli.Table{Header: []string{
		"ID", "STACK", "IMAGE", "SIZE", "RELEASES", "ENGINES", "NODES", "PLATFORM", "PUSHED", "ON ENGINES", "ON NODES",
		"NOTE",
	}}
	t.Compact = &cli.Compact{
		Columns: t.Header[:7], Shorten: []string{"STACK", "IMAGE", "RELEASES"},
		Notes: []string{"NOTE"}, NotePrefix: "Image ",
	}
	list := func(names []string) string { return cmp.Or(strings.Join(names, ","), "-") }
	for _, l := range r.Images {
		note := ""
		if len(l.Engines) == 0 {
			note = "no engine that answered has all of its layers; deploying its source builds it again."
		}
		t.Add(imagearchive.ShortID(l.Image.Id), l.Image.Stack, list(l.Names),
			bytesize.Short(render.ImageSize(l.Image)), list(render.NumberRanges(l.Releases)),
			fmt.Sprintf("%d/%d", len(l.Engines), r.Engines), fmt.Sprint(len(l.Nodes)),
			l.Image.Platform, cli.Ago(l.Image.PushedAt), list(l.Engines), list(l.Nodes), note)
	}
	pulled := map[string][]*api.NodeImage{}
	for _, image := range r.Pulled {
		pulled[image.Key] = append(pulled[image.Key], image)
	}
	for _, key := range slices.Sorted(maps.Keys(pulled)) {
		var nodes []string
		var size uint64
		use := "-"
		for _, image := range pulled[key] {
			nodes = append(nodes, image.Node)
			size = max(size, image.Size)
			if image.Kept {
				use = "in use"
			}
		}
		nodes = slices.Compact(nodes)
		id, name := render.SplitImageKey(key)
		t.Add(id, "-", name, bytesize.Short(size), use, "-", fmt.Sprint(len(nodes)), "-", "-", "-", list(nodes), "")
	}
	return t
}

// printSilentNodes names the nodes whose images are missing from a list.
func printSilentNodes(cmd *cobra.Command, nodes []string) {
	if len(nodes) > 0 {
		fmt.Fprint(cmd.ErrOrStderr(), term.Paragraph(fmt.Sprintf("The images on %s %s are not included. A node "+
			"can't answer while it or its Docker is down, or if it runs an older orch; see `orch node ls`.",
			cli.Plural(len(nodes), "node"), strings.Join(nodes, ", ")), 80))
	}
}
