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
	var supplied, onNoNode []*api.Image
	for _, image := range images {
		if len(all.heldByNone(image.GetLayers())) == 0 {
			continue
		}
		if s.supplier(ctx, image) == "" {
			onNoNode = append(onNoNode, image)
			continue
		}
		supplied = append(supplied, image)
		s.Wake() // the keeper asks for its layers
	}
	// An image that no node has is still available if its missing layers come with the supplied ones.
	for _, image := range onNoNode {
		for _, l := range all.heldByNone(image.Layers) {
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
