package doctor

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"orch/cmd/internal/clients"
	"orch/engine/api"
)

// copyNotice is how long after a push the slowest engines may still be copying an image.
const copyNotice = 5 * time.Minute

func (p *clusterStatus) fetchImages(ctx context.Context, client clients.Cluster) error {
	if !p.needsDocker() {
		return nil
	}
	r, err := client.ListImages(ctx, connect.NewRequest(&api.ListImagesRequest{}))
	if connect.CodeOf(err) == connect.CodeUnimplemented { // an engine of an older version
		return nil
	}
	if err == nil {
		p.images = r.Msg.Images
	}
	return err
}

// examineImages reports the images of releases that engines lack. An engine that can't be reached has its own finding.
func (p *clusterStatus) examineImages(add func(Finding)) {
	for _, listed := range p.images {
		image := listed.Image
		about := fmt.Sprintf("image %.12s of stack %s", strings.TrimPrefix(image.Id, "sha256:"), image.Stack)
		s := Subject{Kind: KindImage, ID: image.Id, Stack: image.Stack}
		var lacking []string
		for _, e := range p.info.Engines {
			if e.State != api.EngineUnreachable && e.Damage == "" && !slices.Contains(listed.Engines, e.Name) {
				lacking = append(lacking, e.Name)
			}
		}
		isCurrent := slices.ContainsFunc(p.stacks, func(s *api.StackStatus) bool {
			return s.Stack == image.Stack && slices.Contains(listed.Releases, s.Release)
		})
		canWait := len(listed.Engines) > len(p.info.Engines)/2 && p.now.Sub(image.PushedAt.AsTime()) < copyNotice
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
