package web

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/internal/prose"
)

// refreshPreviewEvery is the longest time for which the preview of a refresh is cached. It may make a node read an
// image's VOLUMEs from the registry, which counts as a pull.
const refreshPreviewEvery = 15 * time.Minute

// stackRefresh caches which images of a stack are outdated, and the dry run that installs their successors.
type stackRefresh struct {
	standings recent[api.ListImageStandingsResponse]
	preview   recent[api.ApplyResponse]
}

// loadStandings updates which images of a stack are outdated. The other methods rely on it.
func (p *stackRefresh) loadStandings(ctx context.Context, c clients.Cluster, st *api.StackStatus) {
	list := clients.Bind(c.ListImageStandings, &api.ListImageStandingsRequest{Stack: st.Stack})
	p.standings.refresh(ctx, fmt.Sprint(st.Release, st.Outcome), releasesEvery, list)
}

// outdatedNotes returns a note for each service that runs an outdated image, by name.
func (p *stackRefresh) outdatedNotes() map[string]string {
	notes := map[string]string{}
	for _, s := range p.standings.response.GetImages() {
		if s.State != api.ImageOutdated {
			continue
		}
		for _, program := range s.Services {
			service, sidecar, isSidecar := strings.Cut(program, "/")
			if isSidecar {
				notes[service] = cmp.Or(notes[service], "sidecar "+sidecar+" has a newer image")
			} else {
				notes[service] = "outdated: its tag has a newer image"
			}
		}
	}
	return notes
}

// button returns the button that installs a stack's newer images, or none if there are none or the operator may not. If
// the cluster would refuse them, it returns a notice instead.
func (p *stackRefresh) button(
	ctx context.Context, c clients.Cluster, cs *clusterState, st *api.StackStatus,
) ([]offered, *tree.Element) {
	hasOpenRelease := st.Outcome == "" || st.Outcome == api.OutcomePaused
	isRefreshable := !st.Stopped && !st.Removed && !hasOpenRelease
	if !isRefreshable || !cs.may("refresh", st.Stack) {
		return nil, nil
	}
	images := newerImages(p.standings.response.GetImages()) // none if the engines are too old to know
	if len(images) == 0 {
		return nil, nil
	}
	life := refreshPreviewEvery
	if p.preview.err != nil {
		life = releasesEvery
	}
	dryRun := clients.Bind(c.RefreshStack, &api.RefreshStackRequest{Stack: st.Stack, Images: images, DryRun: true})
	p.preview.refresh(ctx, fmt.Sprint(st.Release, st.Outcome, images), life, dryRun)
	switch {
	case connect.CodeOf(p.preview.err) == connect.CodePermissionDenied:
		return nil, nil // the operator lacks a grant for the stack
	case p.preview.err != nil:
		return nil, failedPart("refresh", p.preview.err)
	case len(p.preview.response.Images) == 0:
		return nil, nil
	}
	return cs.offer(button{
		Label: "Refresh images", Action: "refresh",
		Fields: map[string]string{
			"stack": st.Stack, "release": fmt.Sprint(st.Release), "images": strings.Join(images, " "),
		},
		Dialog: &question{
			Title: "Install the newer images in stack " + st.Stack + "?", Confirm: "Refresh the images",
			Text: describeRefresh(p.preview.response),
		},
	}), nil
}

// newerImages returns the successors of the outdated images, with one for each tag.
func newerImages(standings []*api.ImageStanding) (images []string) {
	hasSuccessor := map[string]bool{} // by tag
	for _, s := range standings {
		if s.State == api.ImageOutdated && s.NewerDigest != "" && !hasSuccessor[s.Image] {
			hasSuccessor[s.Image] = true
			images = append(images, s.Image+"@"+s.NewerDigest)
		}
	}
	return images
}

// describeRefresh returns the paragraphs about the dry run of a refresh.
func describeRefresh(preview *api.ApplyResponse) (text []string) {
	var services []string
	for _, c := range preview.Changes {
		if c.Kind == api.KindService || c.Kind == api.KindJob {
			services = append(services, c.Name)
		}
	}
	text = append(text, "A new release updates "+prose.List(services)+". The next deployment keeps the new images.")
	for _, image := range preview.Images {
		text = append(text, "Installs "+image.Resolved+".")
	}
	for _, w := range preview.Warnings {
		text = append(text, asSentence(w))
	}
	return slices.Compact(text)
}

// refreshStack installs only the images that the page showed, and only on top of the release that it showed. Otherwise,
// a page that was left open could replace newer images with older ones.
func refreshStack(ctx context.Context, c clients.Cluster, f url.Values) (string, error) {
	request := &api.RefreshStackRequest{Stack: f.Get("stack"), Images: strings.Fields(f.Get("images"))}
	if len(request.Images) == 0 {
		return "", errors.New("the form names no images: reload the page")
	}
	releases, err := clients.Call(ctx, c.ListReleases, &api.ListReleasesRequest{Stack: request.Stack})
	if err != nil {
		return "", err
	}
	if len(releases.Releases) == 0 || fmt.Sprint(releases.Releases[0].Number) != f.Get("release") {
		return "", errPlanChanged
	}
	r, err := clients.Call(ctx, c.RefreshStack, request)
	if !r.GetChanged() {
		return fmt.Sprintf("Nothing changed: stack %s already has these images.", request.Stack), err
	}
	text := fmt.Sprintf("Refreshing the images of stack %s, as release %d.", request.Stack, r.Release)
	return text, orWarnings(r, err)
}
