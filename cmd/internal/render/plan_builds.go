package render

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"orch/cmd/internal/cli"
	"orch/engine/api"
	"orch/internal/bytesize"
)

// printBuilds prints the builds of a plan: the images that exist, and those that would be built.
func printBuilds(out io.Writer, builds []*api.PlannedBuild) {
	if len(builds) > 0 {
		fmt.Fprintln(out, "\nBuilds:")
	}
	for _, b := range builds {
		fmt.Fprintf(out, "  %s for %s\n", b.Name, strings.Join(b.Services, ", "))
		for _, image := range b.Images {
			fmt.Fprintf(out, "    %s: %s\n", image.Platform, storedImage(image))
			if image.TakenFrom != "" {
				fmt.Fprintf(out, "      taken from stack %s instead of building it again\n", image.TakenFrom)
			}
		}
		for _, platform := range b.Unbuilt {
			fmt.Fprintf(out, "    %s: would be built\n", platform)
		}
	}
}

// storedImage returns the id, uncompressed size and age of an image.
func storedImage(image *api.Image) string {
	age := "pushed " + cli.Ago(image.PushedAt)
	if image.BuiltAt.GetSeconds() > 24*60*60 { // reproducible builds are dated January 1, 1970
		age = "built " + cli.Ago(image.BuiltAt)
	}
	return fmt.Sprintf("%s, %s, %s ago",
		cli.ShortID(strings.TrimPrefix(image.Id, "sha256:")), bytesize.Format(int64(ImageSize(image))), age)
}

// withoutImageIDs leaves out the changed ids of a task's stored images if its image changes too, which shows one.
func withoutImageIDs(fields []*api.FieldChange) []*api.FieldChange {
	return slices.DeleteFunc(slices.Clone(fields), func(f *api.FieldChange) bool {
		task, _, ok := strings.Cut(f.Path, ".images[")
		isImage := func(other *api.FieldChange) bool { return other.Path == task+".image" }
		return ok && strings.HasSuffix(f.Path, "].id") && slices.ContainsFunc(fields, isImage)
	})
}
