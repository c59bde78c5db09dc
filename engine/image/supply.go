package image

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/state"
)

// After a cluster was restored or recovered, the row of an image may name layers that no engine has. These are lost,
// but a node that has run the image still has it in Docker, and can supply them:
//  1. The leader's keeper asks nodes whether they have the image (supplier, with a query that names no layers).
//  2. It tells one of them which layers to send (requestSupply). The node agrees at once.
//  3. The node exports the image, and uploads each layer with SupplyLayer. The other engines copy it from there.

// CommandSet is the command set from which on engines store images, and agents load them.
const CommandSet = 11

const (
	// askTimeout is how long a node may take to say whether it has an image.
	askTimeout = 5 * time.Second
	// askAtOnce is how many nodes are asked for an image at the same time.
	askAtOnce = 32
	// suppliesAtOnce is how many images nodes export at the same time.
	suppliesAtOnce = 2
	// supplyTimeout is how long a node may take to start sending. It has to export the whole image first.
	supplyTimeout = time.Minute
	// searchAgainAfter is the pause before nodes are asked again for an image that none had.
	searchAgainAfter = 5 * time.Second
)

// SupplyLayer implements apiconnect.ImageServiceHandler. It only accepts a layer that a row names, and no more than
// that row's size, so a node can't fill the disk with other data.
func (s *Service) SupplyLayer(ctx context.Context, stream *Upload) error {
	err := s.receive(ctx, stream, func(id string) (uint64, error) {
		l := findLayer(s.View().Images(), id)
		if l == nil {
			return 0, s.refuse(connect.CodePermissionDenied, "no stored image has layer %s", shortID(id))
		}
		return l.Size, nil
	})
	if err == nil {
		s.Wake() // the keeper may ask for the next image now
	}
	return s.withCode(err)
}

// Available returns an error unless every layer of the images is on some engine, or a node that has the image can
// supply it. A node that doesn't answer in time counts as not having it. Only the leader may call Available.
func (s *Service) Available(ctx context.Context, images []*api.Image) error {
	if len(images) == 0 {
		return nil
	}
	all := s.locate(ctx, layersOf(images...))
	var supplied, lost []*api.Image
	for _, image := range images {
		if len(all.missing(image.GetLayers())) == 0 {
			continue
		}
		if s.supplier(ctx, image) == "" {
			lost = append(lost, image)
			continue
		}
		supplied = append(supplied, image)
		s.Wake() // the keeper asks for its layers
	}
	// An image that no node has is still available if its missing layers come with the supplied ones.
	for _, image := range lost {
		for _, l := range all.missing(image.Layers) {
			if findLayer(supplied, l.DiffId) == nil {
				return connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf(
					"no engine or node that answers has image %s of stack %q: "+
						"build and push it again with `orch run --rebuild`", shortID(image.Id), image.Stack))
			}
		}
	}
	return nil
}

// supplier returns the id of a node whose Docker has an image, or "". Nodes that run its stack are asked first.
func (s *Service) supplier(ctx context.Context, image *api.Image) string {
	v := s.View()
	runsStack := map[string]bool{} // by node id
	for _, svc := range v.ServicesOf(image.Stack) {
		for node := range v.LiveByNode(svc.Id) {
			runsStack[node] = true
		}
	}
	// They are shuffled, so that a node that fails to deliver isn't chosen each time.
	nodes := slices.Clone(v.Nodes())
	rand.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	var likely, others []*api.Node
	for _, n := range nodes {
		if n.Status != api.NodeUp || state.AgentSet(n) < CommandSet {
			continue
		}
		if runsStack[n.Id] {
			likely = append(likely, n)
		} else {
			others = append(others, n)
		}
	}
	for batch := range slices.Chunk(slices.Concat(likely, others), askAtOnce) {
		if node := s.firstWith(ctx, batch, image); node != "" {
			return node
		}
	}
	return ""
}

// firstWith returns the id of the first of the nodes to answer that it has an image, or "".
func (s *Service) firstWith(ctx context.Context, nodes []*api.Node, image *api.Image) (first string) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var work sync.WaitGroup
	var once sync.Once
	for _, n := range nodes {
		work.Go(func() {
			if s.askSupply(ctx, n.Id, &api.SupplyQuery{Image: image}) == nil {
				once.Do(func() { first = n.Id })
				cancel()
			}
		})
	}
	work.Wait()
	return first
}

func (s *Service) askSupply(ctx context.Context, node string, q *api.SupplyQuery) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	_, err := s.Ask(ctx, node, &api.Ask{What: &api.Ask_Supply{Supply: q}})
	return err
}

// request is the last attempt to have a node supply an image.
type request struct {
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
	for _, r := range k.asked {
		isUnderway := now.Sub(r.at) < supplyTimeout || slices.ContainsFunc(r.layers, k.Files.IsReceiving)
		if isUnderway && len(plan.wantedAmong(r.layers)) > 0 {
			plan.expect(r.layers)
		}
	}
	for _, image := range slices.SortedFunc(slices.Values(images), k.compareUrgency) {
		if plan.underway >= suppliesAtOnce {
			return
		}
		ids := plan.wantedAmong(diffIDs(layersOf(image)))
		last := k.asked[image.Id]
		hasJustSearchedInVain := last.layers == nil && now.Sub(last.at) < searchAgainAfter
		if len(ids) == 0 || hasJustSearchedInVain {
			continue
		}
		attempt := request{at: now}
		if k.requestSupply(ctx, image, ids) {
			attempt.layers = ids
			plan.expect(ids)
		}
		k.asked[image.Id] = attempt
	}
}

// compareUrgency orders images by when they were last asked for, so that one that keeps failing can't block the others.
// Among equals, the newest comes first.
func (k *keeper) compareUrgency(a, b *api.Image) int {
	if order := k.asked[a.Id].at.Compare(k.asked[b.Id].at); order != 0 {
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
