package image

import (
	"context"
	"slices"
	"time"

	"orch/engine/api"
)

// supplyAttempt is the last attempt to have a node supply an image.
type supplyAttempt struct {
	at     time.Time
	layers []string // that a node has agreed to send; none: no node had the image
}

// requestSupplies asks nodes to send the lost layers to this engine, a few images at a time.
func (k *keeper) requestSupplies(ctx context.Context, images []*api.Image, lost []*api.Layer, now time.Time) {
	plan := supplyPlan{wanted: map[string]bool{}}
	for _, l := range lost {
		plan.wanted[l.DiffId] = true
	}
	// First count what earlier passes have asked for and is still on its way, so that it isn't requested twice.
	// A node that is still silent after supplyTimeout has failed, so its layers stay wanted.
	for _, attempt := range k.lastSupply {
		isUnderway := now.Sub(attempt.at) < supplyTimeout || slices.ContainsFunc(attempt.layers, k.Files.IsReceiving)
		hasLayersLeft := len(plan.wantedAmong(attempt.layers)) > 0
		if isUnderway && hasLayersLeft {
			plan.expect(attempt.layers)
		}
	}
	for _, image := range slices.SortedFunc(slices.Values(images), k.compareUrgency) {
		if plan.underway >= suppliesAtOnce {
			return
		}
		ids := plan.wantedAmong(diffIDs(layersOf(image)))
		last := k.lastSupply[image.Id]
		hasJustSearchedInVain := last.layers == nil && now.Sub(last.at) < searchAgainAfter
		if len(ids) == 0 || hasJustSearchedInVain {
			continue
		}
		attempt := supplyAttempt{at: now}
		if k.requestSupply(ctx, image, ids) {
			attempt.layers = ids
			plan.expect(ids)
		}
		k.lastSupply[image.Id] = attempt
	}
}

// compareUrgency orders images by when they were last asked for, so that one that keeps failing can't block the others.
// Among equals, the newest comes first.
func (k *keeper) compareUrgency(a, b *api.Image) int {
	if order := k.lastSupply[a.Id].at.Compare(k.lastSupply[b.Id].at); order != 0 {
		return order
	}
	return b.PushedAt.AsTime().Compare(a.PushedAt.AsTime())
}

// requestSupply looks for a node with an image, and reports whether it has agreed to send the layers with these ids.
func (k *keeper) requestSupply(ctx context.Context, image *api.Image, ids []string) bool {
	node := k.supplier(ctx, image)
	if node == "" {
		return false
	}
	q := &api.SupplyQuery{Image: image, DiffIds: ids, Engine: k.View().Node(k.ID).GetEngineAddress()}
	if k.askSupply(ctx, node, q) != nil {
		return false
	}
	k.Logger.Info("no engine has all layers of an image; a node supplies them",
		"stack", image.Stack, "image", shortID(image.Id), "node", k.nodeName(node))
	return true
}

// supplyPlan is the working set of requestSupplies.
type supplyPlan struct {
	wanted   map[string]bool // the diff ids of the lost layers that no node is sending
	underway int             // the number of images that nodes are sending
}

func (p *supplyPlan) wantedAmong(ids []string) (wanted []string) {
	for _, id := range ids {
		if p.wanted[id] {
			wanted = append(wanted, id)
		}
	}
	return wanted
}

// expect notes that a node is sending these layers of one image.
func (p *supplyPlan) expect(ids []string) {
	p.underway++
	for _, id := range ids {
		delete(p.wanted, id)
	}
}
