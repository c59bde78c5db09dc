package web

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/imagearchive"
)

// imagesEvery is the time between two lists of images, for which all nodes ask their Docker.
const imagesEvery = 20 * time.Second

const imagesSilent = "Their images are not included. A node can't respond while it or its Docker is down, or if it " +
	"runs an older orch."

// images returns the page of the images that services run and that orch has built or pulled, or with ?prune, the plan
// to remove unused ones.
func (s *session) images(q url.Values) content {
	if q.Has("prune") {
		return s.prunePlan(q)
	}
	var listed polled[api.ListImagesResponse]
	list := clients.Bind(s.client.ListImages, &api.ListImagesRequest{})
	var standings recent[api.ListImageStandingsResponse]
	listStandings := clients.Bind(s.client.ListImageStandings, &api.ListImageStandingsRequest{})
	return func(ctx context.Context, cs *clusterState) (*tree.Element, error) {
		standings.refresh(ctx, "", standingsEvery, listStandings)
		inUse := failedPart("images in use", standings.err)
		if standings.err == nil {
			inUse = standingsTable(cs, standings.response.Images, q)
		}
		r, err := listed.get(ctx, imagesEvery, firstWait, list)
		head := heading{Title: "Images"}
		if r == nil {
			return pageOf(head.element(), inUse, pendingPart("images", err)), nil
		}
		head.Text = "Sizes are uncompressed, and include shared layers. Unused images are removed automatically."
		if len(r.Images)+len(r.Pulled) > 0 {
			head.Buttons = cs.offer(button{Label: "Prune…", Address: "/images?prune", Action: "prune-images"})
		}
		users := imageUsers(cs)
		return pageOf(head.element(), inUse, silentNodes(r.Silent, imagesSilent), builtImagesTable(cs, r, users, q),
			pulledImagesTable(cs, r.Pulled, users, q)), nil
	}
}

// imageUsers returns links to services by the names of their images, as spec.ShortImage has them.
func imageUsers(cs *clusterState) map[string][]link {
	users := map[string][]link{}
	for _, st := range cs.stacks {
		for _, svc := range st.Services {
			id, image := st.Stack+"/"+svc.Name, spec.ShortImage(svc.Image)
			users[image] = append(users[image], link{id, pathOf("service", id)})
		}
	}
	return users
}

func builtImagesTable(
	cs *clusterState, r *api.ListImagesResponse, users map[string][]link, q url.Values,
) *tree.Element {
	t := table{
		Title:   "Built and stored in the cluster",
		Columns: []string{"Image", "Engines", "Used by", "Size", "Nodes", "Pushed"},
		Empty: empty{
			Title: "No built images", Code: `service("web", image = build("."))`,
			Text: "`orch deploy` builds an image on your machine and sends it to the cluster, so you need no registry.",
		},
	}
	all := slices.SortedStableFunc(slices.Values(r.Images), func(a, b *api.ListedImage) int {
		return trueFirst(len(a.Engines) == 0, len(b.Engines) == 0)
	})
	return pagedTable(t, "built", all, q, func(l *api.ListedImage) row {
		image, id := l.Image, imagearchive.ShortID(l.Image.Id)
		copies := cell{State: badge{fmt.Sprintf("%d of %d", len(l.Engines), r.Engines), good}}
		switch {
		case len(l.Engines) == 0:
			copies.State.Tone, copies.Note = bad, "no engine that responded has all of its layers"
		case len(l.Engines) < int(r.Engines):
			copies.State.Tone, copies.Note = warn, "only on "+strings.Join(l.Engines, ", ")
		}
		use := cell{Note: "no kept release of " + image.Stack}
		if n := len(l.Releases); n > 0 {
			use.Note = fmt.Sprintf("%s %s of %s", cli.Plural(n, "release"),
				strings.Join(render.NumberRanges(l.Releases), ", "), image.Stack)
		}
		for _, name := range l.Names {
			for _, user := range users[name+"@"+id] {
				if strings.HasPrefix(user.Text, image.Stack+"/") {
					use.Links = append(use.Links, user)
				}
			}
		}
		name := cmp.Or(strings.Join(l.Names, ", "), "build of "+image.Stack)
		return row{image.Stack + ":" + image.Id, []cell{
			{Text: name, IsCode: true, Note: id + ", " + image.Platform}, copies, use,
			{Text: sizeText(render.ImageSize(image))}, {Links: nodeLinks(cs, l.Nodes...)},
			{Text: ageOf(image.PushedAt)},
		}}
	})
}

func pulledImagesTable(cs *clusterState, all []*api.NodeImage, users map[string][]link, q url.Values) *tree.Element {
	byKey := map[string][]*api.NodeImage{}
	for _, image := range all {
		byKey[image.Key] = append(byKey[image.Key], image)
	}
	t := table{
		Title: "Pulled from registries", Columns: []string{"Image", "Used by", "Size", "Nodes"},
		Empty: empty{Title: "No pulled images", Text: "Only those that orch itself has pulled are listed."},
	}
	return pagedTable(t, "pulled", slices.Sorted(maps.Keys(byKey)), q, func(key string) row {
		var nodes []string
		var size uint64
		for _, image := range byKey[key] {
			nodes = append(nodes, image.Node)
			size = max(size, image.Size)
		}
		use := pulledImageUse(byKey[key], users[spec.ShortImage(key)])
		return row{key, []cell{
			nodeImageCell(key), use, {Text: sizeText(size)},
			{Links: nodeLinks(cs, slices.Compact(nodes)...)},
		}}
	})
}

// pulledImageUse says what uses an image, given its copies on the nodes and the services that name it.
func pulledImageUse(copies []*api.NodeImage, services []link) cell {
	if !slices.ContainsFunc(copies, (*api.NodeImage).GetKept) {
		return cell{Note: "nothing"}
	}
	if len(services) == 0 {
		return cell{Note: "a container or a recent release"}
	}
	return cell{Links: services}
}

// nodeImageCell returns the name of an image on a node, with the start of its digest.
func nodeImageCell(key string) cell {
	id, name := render.SplitImageKey(key)
	if name == "-" {
		name = "a built image"
	}
	return cell{Text: name, IsCode: true, Note: strings.TrimPrefix(id, "-")}
}
