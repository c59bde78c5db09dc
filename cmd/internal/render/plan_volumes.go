package render

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"orch/cmd/internal/cli"
	"orch/engine/api"
	"orch/engine/spec"
)

// withoutExisting returns changes without those that would create a volume which exists.
func withoutExisting(changes []*api.Change, volumes []*api.PlannedVolume) []*api.Change {
	return slices.DeleteFunc(slices.Clone(changes), func(c *api.Change) bool {
		return slices.ContainsFunc(volumes, func(v *api.PlannedVolume) bool { return creates(c, v) && !v.InTrash })
	})
}

// creates reports whether a change adds a volume to its stack.
func creates(c *api.Change, v *api.PlannedVolume) bool {
	return c.Action == api.ChangeCreate && c.Kind == "volume" && c.Name == v.Name
}

// printVolumes prints where the data is that a release finds: that of the volumes which are new in the stack, and all
// that tasks can't use as it is. In a stack's first release, folders are new too.
func printVolumes(out io.Writer, volumes []*api.PlannedVolume, changes []*api.Change, first bool) {
	var lines []string             // with a placeholder for the nodes
	nodes := map[string][]string{} // by line
	const placeholder = "\x00"
	for _, v := range volumes {
		isNew := first || slices.ContainsFunc(changes, func(c *api.Change) bool { return creates(c, v) })
		if !isNew && !v.Unowned && !v.Lost {
			continue
		}
		line := plannedVolumeText(v, placeholder)
		if nodes[line] == nil {
			lines = append(lines, line)
		}
		nodes[line] = append(nodes[line], v.Node)
	}
	for _, line := range lines {
		on := slices.Compact(slices.SortedFunc(slices.Values(nodes[line]), cli.CompareIDs))
		fmt.Fprintln(out, strings.Replace(line, placeholder, strings.Join(on, ", "), 1))
	}
}

// plannedVolumeText returns the line about the copies of a volume on some nodes.
func plannedVolumeText(v *api.PlannedVolume, nodes string) string {
	what := "volume " + spec.Shown(v.Name)
	if v.Kind == api.VolumeFolder {
		what = "folder " + v.Name
	}
	switch {
	case v.InTrash:
		return fmt.Sprintf("! %s is in the trash, on %s: its tasks start on an empty one, unless "+
			"`orch volume undelete %s` restores it", what, nodes, v.Id)
	case v.Lost:
		return fmt.Sprintf("! %s was on %s, but its data is out of reach: its tasks wait; see `orch volume ls`",
			what, nodes)
	case v.Unowned && v.Former != "":
		return fmt.Sprintf("! %s may have its data in the Docker volume %s, on %s: its tasks wait until that is "+
			"adopted or declined", what, v.Former, nodes)
	case v.Unowned:
		return fmt.Sprintf("! %s exists, on %s, but no cluster owns it: its tasks wait until it is adopted",
			what, nodes)
	}
	return fmt.Sprintf("= %s exists, on %s", what, nodes)
}

// PrintDetached prints the data that services no longer have after a release. The advice only applies before it.
func PrintDetached(out io.Writer, all []*api.DetachedData, advise bool) {
	for _, d := range all {
		mark := "="
		if d.StartsEmpty {
			mark = "!"
		}
		fmt.Fprintln(out, mark, d.Text+origin(d.Origin))
		if advise && d.Advice != "" {
			fmt.Fprintln(out, "    "+d.Advice)
		}
	}
}
