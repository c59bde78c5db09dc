package image

import (
	"cmp"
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

// SupplyLayer implements apiconnect.ImageServiceHandler.
func (s *Service) SupplyLayer(ctx context.Context, stream *Upload) error {
	err := s.receive(ctx, stream, func(id string) (uint64, error) {
		l := findLayer(s.View().Images(), id)
		if l == nil {
			return 0, s.refuse(connect.CodePermissionDenied, "no stored image has layer %s", short(id))
		}
		return l.Size, nil
	})
	if err == nil {
		s.Wake()
	}
	return s.coded(err)
}

// Available returns an error unless every layer of the images is on some engine, or a node that has the image can
// supply it. Only the leader may call it.
func (s *Service) Available(ctx context.Context, images []*api.Image) error {
	if len(images) == 0 {
		return nil
	}
	all := s.locate(ctx, layersOf(images...))
	var supplied []*api.Image
	lost := slices.DeleteFunc(slices.Clone(images), func(image *api.Image) bool {
		if len(all.missing(image.GetLayers())) == 0 {
			return true
		}
		if s.supplier(ctx, image) == "" {
			return false
		}
		s.Wake()
		supplied = append(supplied, image)
		return true
	})
	for _, image := range lost {
		for _, l := range all.missing(image.Layers) {
			if findLayer(supplied, l.DiffId) == nil {
				return connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf(
					"no engine or node that answers has image %s of stack %q: "+
						"build and push it again with `orch run --rebuild`", short(image.Id), image.Stack))
			}
		}
	}
	return nil
}

// supplier returns the id of a node whose Docker has an image, or "". Nodes that run its stack are asked first.
func (s *Service) supplier(ctx context.Context, image *api.Image) string {
	v := s.View()
	runs := map[string]int{}
	for _, svc := range v.ServicesOf(image.Stack) {
		for node := range v.LiveByNode(svc.Id) {
			runs[node] = 1
		}
	}
	nodes := slices.DeleteFunc(slices.Clone(v.Nodes()), func(n *api.Node) bool {
		return n.Status != api.NodeUp || state.AgentSet(n) < CommandSet
	})
	// Shuffled, so that a node that fails to deliver isn't chosen each time.
	rand.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	slices.SortStableFunc(nodes, func(a, b *api.Node) int { return runs[b.Id] - runs[a.Id] })
	for batch := range slices.Chunk(nodes, askAtOnce) {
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

// requestSupplies asks nodes to send the lost layers to this engine, a few images at a time, the newest first.
func (k *keeper) requestSupplies(ctx context.Context, images []*api.Image, lost []*api.Layer, now time.Time) {
	wanted := map[string]bool{}
	for _, l := range lost {
		wanted[l.DiffId] = true
	}
	isWanted := func(id string) bool { return wanted[id] }
	busy := 0
	expect := func(layers []string) {
		busy++
		for _, id := range layers {
			delete(wanted, id)
		}
	}
	for _, r := range k.asked {
		underway := now.Sub(r.at) < supplyTimeout || slices.ContainsFunc(r.layers, k.Files.IsReceiving)
		if underway && slices.ContainsFunc(r.layers, isWanted) {
			expect(r.layers)
		}
	}
	for _, image := range slices.SortedFunc(slices.Values(images), func(a, b *api.Image) int {
		return cmp.Or(k.asked[a.Id].at.Compare(k.asked[b.Id].at), b.PushedAt.AsTime().Compare(a.PushedAt.AsTime()))
	}) {
		ids := slices.DeleteFunc(diffIDs(layersOf(image)), func(id string) bool { return !wanted[id] })
		last := k.asked[image.Id]
		if len(ids) == 0 || busy >= suppliesAtOnce || last.layers == nil && now.Sub(last.at) < searchAgainAfter {
			continue
		}
		k.asked[image.Id] = request{at: now}
		node := k.supplier(ctx, image)
		q := &api.SupplyQuery{Image: image, DiffIds: ids, Engine: k.View().Node(k.ID).GetEngineAddress()}
		if node != "" && k.askSupply(ctx, node, q) == nil {
			k.Logger.Info("no engine has all layers of an image; a node supplies them",
				"stack", image.Stack, "image", short(image.Id), "node", k.name(node))
			k.asked[image.Id] = request{now, ids}
			expect(ids)
		}
	}
}
