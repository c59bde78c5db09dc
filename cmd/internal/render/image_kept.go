package render

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/internal/bytesize"
	"orch/internal/imagearchive"
)

// PrintKeptImages says what keeps each image that a prune leaves on the engines, and which flags would remove more.
func PrintKeptImages(out io.Writer, kept []*api.ListedImage) {
	if len(kept) == 0 {
		return
	}
	fmt.Fprintln(out, "The engines keep these images:")
	columns, counts := term.NewColumns(out), map[string]int{}
	for _, l := range kept {
		counts[l.KeptFor]++
		columns.Row("  "+imagearchive.ShortID(l.Image.Id), l.Image.Stack, bytesize.Short(ImageSize(l.Image)),
			reasonToKeep(l))
	}
	_ = columns.Flush() // like the other lines, it is only a note
	if n := counts[api.KeptForPush]; n > 0 {
		fmt.Fprintf(out, "Keeping %s pushed in the last 24 hours; --recent includes those.\n",
			cli.Counted(n, "unused image"))
	}
	if n := counts[api.KeptForHistory]; n > 0 {
		fmt.Fprintf(out, "Keeping %s of older releases; --old-releases includes those.\n", cli.Counted(n, "image"))
	}
}

func reasonToKeep(l *api.ListedImage) string {
	switch {
	case l.KeptFor == api.KeptForUse:
		return "in use"
	case l.KeptFor == api.KeptForRollback:
		return "for the next rollback"
	case l.KeptFor == api.KeptForPush:
		return "pushed " + cli.Ago(l.Image.PushedAt) + " ago"
	case len(l.Releases) == 0:
		return "for a task that has ended"
	}
	return "for " + releaseNumbers(l.Releases)
}

// PrintLostRollbacks names the releases that can't be deployed again without these images.
func PrintLostRollbacks(out io.Writer, removed []*api.ListedImage) {
	releases := map[string][]uint64{}
	for _, l := range removed {
		if len(l.Releases) > 0 {
			releases[l.Image.Stack] = append(releases[l.Image.Stack], l.Releases...)
		}
	}
	for _, stack := range slices.Sorted(maps.Keys(releases)) {
		slices.Sort(releases[stack])
		fmt.Fprintf(out, "After this prune, stack %s can't roll back to %s.\n",
			stack, releaseNumbers(slices.Compact(releases[stack])))
	}
}

func releaseNumbers(numbers []uint64) string {
	return cli.Plural(len(numbers), "release") + " " + strings.Join(NumberRanges(numbers), ", ")
}
