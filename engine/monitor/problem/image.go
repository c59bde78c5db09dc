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
func (p *Evidence) examineImages(add func(Finding)) {
	for _, listed := range p.Images {
		image := listed.Image
		about := fmt.Sprintf("image %.12s of stack %s", strings.TrimPrefix(image.Id, "sha256:"), image.Stack)
		s := Subject{Kind: KindImage, ID: image.Id, Stack: image.Stack}
		var lacking []string
		for _, e := range p.Info.Engines {
			if e.State != api.EngineUnreachable && e.Damage == "" && !slices.Contains(listed.Engines, e.Name) {
				lacking = append(lacking, e.Name)
			}
		}
		isCurrent := slices.ContainsFunc(p.Stacks, func(s *api.StackStatus) bool {
			return s.Stack == image.Stack && slices.Contains(listed.Releases, s.Release)
		})
		canWait := len(listed.Engines) > len(p.Info.Engines)/2 && p.Now.Sub(image.PushedAt.AsTime()) < copyNotice
		switch {
		case len(listed.Releases) == 0 || len(lacking) == 0 || canWait:
		case len(listed.Engines) > 0 || len(listed.Nodes) > 0:
			add(s.finding(CodeImageMissing, "these engines lack a copy: "+strings.Join(lacking, ", "),
				"they fetch it by themselves; if this lasts, check their free disk space and `journalctl -u orch`").
				called(about))
		case isCurrent: // nothing brings back the image of an older release, and a rollback to it says so
			add(s.finding(CodeImageMissing, "no engine or node that answers has it, so new tasks can't start",
				"start the engines that are down, or build it again with `orch deploy --rebuild`").called(about))
		}
	}
}
