package draft

import (
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/prose"
)

// prunedPaths turns the SERVICE:PATH entries of a request into paths within volumes, by the volume's name. Each starts
// with a slash. If web mounts the volume "site" at /app, then web:/app/old.css becomes {"site": ["/old.css"]}.
func prunedPaths(stack string, mounts []projectMount, entries []string) (map[string][]string, error) {
	pruned := map[string][]string{}
	for _, entry := range entries {
		service, inTask, _ := strings.Cut(strings.TrimPrefix(entry, stack+"/"), ":")
		inTask = path.Clean(inTask)
		var innermost projectMount
		var choices []string
		for _, folder := range mounts {
			if len(folder.volume.Files) == 0 {
				continue
			}
			target := path.Clean(folder.mount.Target)
			choices = append(choices, folder.service.Name+":"+target)
			isInside := folder.service.Name == service && isAtOrBelow(inTask, target)
			if isInside && len(folder.mount.Target) > len(innermost.mount.GetTarget()) {
				innermost = folder
			}
		}
		if len(choices) == 0 {
			return nil, invalid("cannot prune %q: this deployment sends the files of no writable folder to a volume, "+
				"so leave --prune out", entry)
		}
		if innermost.mount == nil {
			return nil, invalid("cannot prune %q: name a writable folder whose files this deployment sends, or a path "+
				"in it: %s", entry, prose.FirstFew(choices))
		}
		inVolume := path.Join("/", strings.TrimPrefix(inTask, path.Clean(innermost.mount.Target)))
		pruned[innermost.volume.Name] = append(pruned[innermost.volume.Name], inVolume)
	}
	return pruned, nil
}

// noteUselessPrunes warns of the pruned paths in a checkout's volume that are probably mistakes. They are no errors,
// because a CI job may keep its flag long after the files are gone.
func (d *Draft) noteUselessPrunes(folder projectMount, pruned []string, releases []*api.Release) {
	for _, inVolume := range pruned {
		isAffected := func(f *api.FileRef) bool { return isAtOrBelow("/"+f.Path, inVolume) }
		var why string
		if slices.Contains(spec.FilePaths(folder.volume), strings.TrimPrefix(inVolume, "/")) {
			why = "this checkout has that file: delete it there first"
		} else if !slices.ContainsFunc(spec.FileVersions(folder.volume, releases...), isAffected) {
			why = "no release has put a file there: check the path, or delete a task's own file with `orch exec`"
		}
		if why != "" {
			d.warnf("warning: --prune deletes nothing at %q, because %s",
				path.Join(folder.mount.Target, inVolume), why)
		}
	}
}
