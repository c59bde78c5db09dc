package image

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/image/layerfile"
	"orch/engine/security/ca"
	"orch/engine/spec"
	"orch/engine/state"
)

const (
	// maxFetches is how many layers an engine sends to workers at once. Each takes about 2 MiB of memory.
	maxFetches = 16
	// turnTimeout is how long a worker waits for its turn before it is told to try again.
	turnTimeout = 20 * time.Second
)

// DescribeImage implements apiconnect.ImageServiceHandler.
func (s *Service) DescribeImage(
	ctx context.Context, r *connect.Request[api.DescribeImageRequest],
) (*connect.Response[api.DescribeImageResponse], error) {
	v := s.View()
	node := ca.From(ctx).ID
	ref := r.Msg.GetImage()
	image := v.Image(ref.GetStack(), ref.GetId())
	// The permission comes first, so a worker gets the same answer whether or not an image that it doesn't need exists.
	switch {
	case !isEngine(v, node) && !slices.Contains(imagesFor(v, node), image):
		return nil, s.refuse(connect.CodePermissionDenied,
			"node %s has no task that needs image %s", s.nodeName(node), shortID(ref.GetId()))
	case image == nil:
		return nil, s.refuse(connect.CodeNotFound, "stack %q has no image %s", ref.GetStack(), shortID(ref.GetId()))
	}
	return connect.NewResponse(&api.DescribeImageResponse{Image: image}), nil
}

// FetchLayer implements apiconnect.ImageServiceHandler. Engines may fetch any layer, and never wait for a turn. Workers
// only get those that they need.
func (s *Service) FetchLayer(
	ctx context.Context, r *connect.Request[api.FetchLayerRequest], stream *connect.ServerStream[api.LayerChunk],
) error {
	id := r.Msg.DiffId
	send := func(frame []byte) error { return stream.Send(&api.LayerChunk{Frame: frame}) }
	if v, node := s.View(), ca.From(ctx).ID; !isEngine(v, node) {
		if findLayer(imagesFor(v, node), id) == nil {
			return s.refuse(connect.CodePermissionDenied,
				"node %s has no task that needs layer %s", s.nodeName(node), shortID(id))
		}
		if err := s.takeTurn(ctx); err != nil {
			return s.withCode(err)
		}
		endTurn := sync.OnceFunc(func() { <-s.turns })
		defer endTurn()
		send = yieldIfBlocked(send, endTurn)
	}
	err := s.Files.Read(id, r.Msg.Offset, send)
	if errors.Is(err, layerfile.ErrMissing) || errors.Is(err, layerfile.ErrDamaged) {
		s.noteUnreadable(err)
		s.Wake() // the keeper fetches it from another engine
	}
	return s.withCode(err)
}

// yieldIfBlocked returns a send that ends its turn if a frame waits for chunkTimeout. A worker whose Docker hangs stops
// reading, and must not keep healthy ones from their images.
func yieldIfBlocked(send func(frame []byte) error, endTurn func()) func(frame []byte) error {
	return func(frame []byte) error {
		blocked := time.AfterFunc(chunkTimeout, endTurn)
		defer blocked.Stop()
		return send(frame)
	}
}

// takeTurn waits until fewer than maxFetches layers are being sent. The caller ends its turn by receiving from s.turns.
func (s *Service) takeTurn(ctx context.Context) error {
	s.turnsOnce.Do(func() { s.turns = make(chan struct{}, maxFetches) })
	select {
	case s.turns <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(turnTimeout):
		return errors.New("too many nodes are fetching layers: try again")
	}
}

// refuse returns an error that follows from the view. A follower may not have the row or the task yet, so only the
// leader's refusal is final.
func (s *Service) refuse(code connect.Code, format string, args ...any) error {
	err := fmt.Errorf(format, args...)
	if !s.Leads() {
		code = connect.CodeUnavailable
		err = fmt.Errorf("%w, as far as engine %s knows: try again", err, s.nodeName(s.ID))
	}
	return connect.NewError(code, err)
}

func isEngine(v state.View, node string) bool { return v.Node(node).GetRole() == api.RoleEngine }

// imagesFor returns the images that a worker may fetch: the images of services that it has tasks of, in any kept
// release, so that it can prefetch the next one; and those with which it restores or verifies a backup.
func imagesFor(v state.View, node string) (images []*api.Image) {
	seen := map[*api.Image]bool{}
	seenServices := map[string]bool{}
	add := func(stack string, task *api.TaskSpec) {
		for _, stored := range spec.StoredImages(task) {
			if image := v.Image(stack, stored.Id); image != nil && !seen[image] {
				seen[image] = true
				images = append(images, image)
			}
		}
	}
	for _, svc := range v.ScratchServices(node) { // those whose backups it restores or verifies
		add(svc.Stack, svc.Spec.GetTask())
	}
	for _, t := range v.TasksOn(node) {
		stack, name := spec.SplitServiceID(t.ServiceId)
		add(stack, v.Version(t.ServiceId, t.Version).GetTask())
		if seenServices[t.ServiceId] {
			continue
		}
		seenServices[t.ServiceId] = true
		add(stack, v.Service(t.ServiceId).GetSpec().GetTask())
		for _, r := range v.Releases(stack) {
			for _, svc := range r.GetSpec().GetServices() {
				if svc.Name == name {
					add(stack, svc.Task)
				}
			}
		}
	}
	return images
}

// findLayer returns a layer of one of the images, or nil.
func findLayer(images []*api.Image, id string) *api.Layer {
	for _, image := range images {
		if i := slices.IndexFunc(image.Layers, func(l *api.Layer) bool { return l.DiffId == id }); i >= 0 {
			return image.Layers[i]
		}
	}
	return nil
}
