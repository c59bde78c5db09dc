package problem

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
)

// copyNotice is how long after a push the slowest engines may still be copying an image.
const copyNotice = 5 * time.Minute

// examineImages reports the images of releases that engines lack. An engine that can't be reached has its own finding.
func (ev *Evidence) examineImages(add func(Finding)) {
	for _, listed := range ev.Images {
		lacking := ev.enginesLacking(listed)
		if len(listed.Releases) == 0 || len(lacking) == 0 || ev.isStillBeingCopied(listed) {
			continue
		}
		image := listed.Image
		about := fmt.Sprintf("image %.12s of stack %s", strings.TrimPrefix(image.Id, "sha256:"), image.Stack)
		s := Subject{Kind: KindImage, ID: image.Id, Stack: image.Stack}
		switch {
		case len(listed.Engines) > 0 || len(listed.Nodes) > 0: // a copy is left
			add(s.finding(CodeImageMissing, "these engines lack a copy: "+strings.Join(lacking, ", "),
				"they fetch it by themselves; if this lasts, check their free disk space and `journalctl -u orch`").
				called(about))
		// No copy is left. For an older release that isn't reported: nothing brings its image back, and an attempt to
		// roll back says so.
		case ev.isInNewestRelease(listed):
			add(s.finding(CodeImageMissing, "no engine or node that answers has it, so new tasks can't start",
				"start the engines that are down, or build it again with `orch deploy --rebuild`").called(about))
		}
	}
}

// enginesLacking returns the names of the working engines that have no copy of an image.
func (ev *Evidence) enginesLacking(listed *api.ListedImage) (names []string) {
	for _, e := range ev.Info.Engines {
		if e.State != api.EngineUnreachable && e.Damage == "" && !slices.Contains(listed.Engines, e.Name) {
			names = append(names, e.Name)
		}
	}
	return names
}

// isStillBeingCopied reports whether an image has just been pushed. A push only waits for a majority of the engines.
func (ev *Evidence) isStillBeingCopied(listed *api.ListedImage) bool {
	hasMajority := len(listed.Engines) > len(ev.Info.Engines)/2
	return hasMajority && ev.Now.Sub(listed.Image.PushedAt.AsTime()) < copyNotice
}

func (ev *Evidence) isInNewestRelease(listed *api.ListedImage) bool {
	return slices.ContainsFunc(ev.Stacks, func(s *api.StackStatus) bool {
		return s.Stack == listed.Image.Stack && slices.Contains(listed.Releases, s.Release)
	})
}
