package web

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/internal/imagearchive"
)

var imageActions = map[string]action{"prune-images": pruneImages}

// prunePlan returns the page with the images that a prune would remove.
func (s *session) prunePlan(q url.Values) content {
	var planned polled[api.ImagePrune]
	return func(ctx context.Context, cs *clusterState) (*tree.Element, error) {
		head := planHeading("Prune images")
		plan, err := planned.get(ctx, planEvery, firstWait, func(ctx context.Context) (*api.ImagePrune, error) {
			return planPrune(ctx, s.client)
		})
		if plan == nil {
			return pageOf(head, noPlan("/images", err)), nil
		}
		p := storagePlan{Title: "There are no images to remove", Text: []string{
			"Engines keep the images of all kept releases, and those that were pushed in the last 24 hours.",
			"Nodes keep the images of containers, and of each stack's current and previous release.",
		}}
		var list *tree.Element
		if rows := pruneRows(cs, plan); len(rows) > 0 {
			p.Title = "Remove " + render.CountImages(plan)
			p.Buttons = []button{{
				Label: "Prune", Style: danger, Action: "prune-images",
				Fields: map[string]string{"plan": pruneDigest(plan)},
				Dialog: &question{Title: p.Title + "?", Confirm: "Remove them", Text: []string{
					"An image that is needed later has to be built, loaded or pulled again.",
				}},
			}}
			t := table{Columns: []string{"Image", "On", "Size", "Last used"}}
			list = pagedTable(t, "unused", rows, q, func(r row) row { return r })
		}
		return pageOf(head, silentNodes(plan.Silent, imagesSilent), p.element(cs, "/images"), list), nil
	}
}

func planPrune(ctx context.Context, c clients.Cluster) (*api.ImagePrune, error) {
	r, err := clients.Call(ctx, c.PlanImagePrune, &api.PlanImagePruneRequest{})
	if err != nil {
		return nil, err
	}
	return cmp.Or(r.Prune, &api.ImagePrune{}), nil
}

func pruneRows(cs *clusterState, plan *api.ImagePrune) (rows []row) {
	for _, image := range plan.Stored {
		rows = append(rows, row{image.Stack + ":" + image.Id, []cell{
			{Text: "build of " + image.Stack, IsCode: true, Note: imagearchive.ShortID(image.Id)},
			{Text: "the engines"},
			{Text: sizeText(render.ImageSize(image))}, {},
		}})
	}
	for _, image := range plan.OnNodes {
		rows = append(rows, row{image.Node + "@" + image.Key, []cell{
			nodeImageCell(image.Key), {Links: nodeLinks(cs, image.Node)}, {Text: sizeText(image.Size)},
			{Text: ageOf(image.UsedAt)},
		}})
	}
	return rows
}

func pruneDigest(plan *api.ImagePrune) string {
	var all []string
	for _, image := range plan.Stored {
		all = append(all, image.Stack+":"+image.Id)
	}
	for _, image := range plan.OnNodes {
		all = append(all, image.Node+"@"+image.Key)
	}
	slices.Sort(all)
	return planDigest(all)
}

// pruneImages removes the images of the plan that was shown, and no others.
func pruneImages(ctx context.Context, c clients.Cluster, f url.Values) (string, error) {
	plan, err := planPrune(ctx, c)
	if err != nil {
		return "", err
	}
	if pruneDigest(plan) != f.Get("plan") {
		return "", errPlanChanged
	}
	r, err := clients.Call(ctx, c.PruneImages, &api.PruneImagesRequest{Prune: plan})
	if err != nil {
		return "", err
	}
	var failed []string
	removed := &api.ImagePrune{Stored: r.Removed.GetStored()}
	for _, image := range r.Removed.GetOnNodes() {
		if image.Removed {
			removed.OnNodes = append(removed.OnNodes, image)
		} else {
			failed = append(failed,
				fmt.Sprintf("Cannot remove %s from node %s: %s.", image.Key, image.Node, image.Error))
		}
	}
	for _, node := range r.Removed.GetSilent() {
		failed = append(failed, "Node "+node+" didn't respond.")
	}
	text := "Removed " + render.CountImages(removed) + "."
	if len(failed) > 0 {
		return "", errors.New(text + " " + strings.Join(failed, " "))
	}
	return text, nil
}
