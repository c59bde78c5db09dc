package image

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"

	"orch/engine/api"
	"orch/engine/api/layerchunk"
	"orch/engine/image/layerfile"
	"orch/engine/security/access"
	"orch/engine/security/ca"
)

// Layers are shared between stacks, and every operator can list their diff ids (the hashes of their contents). An
// operator who is limited to the stack blog could push an image that only names a layer of shop, run it, and read
// shop's files. So the operator has to prove that it has such a foreign layer, by sending its content.
//
// The upload may go to any engine, but it is the leader that accepts the image. So the engine that has checked the
// content stores a receipt: a tiny layer whose id only engines can compute. The leader looks for it as for any other
// layer, and the keeper deletes it after a day, because no row names it.

// foreignLayers returns the layers that are only in images of stacks which the caller may not change, by diff id.
func (s *Service) foreignLayers(ctx context.Context) map[string]*api.Layer {
	v, by := s.View(), ca.From(ctx)
	if access.MayChange(v, by, "") == nil {
		return nil // the caller may change all stacks, or is a node that supplies a layer
	}
	foreign := map[string]*api.Layer{}
	own := map[string]bool{}
	for _, image := range v.Images() {
		isOwn := access.MayChange(v, by, image.Stack) == nil
		for _, l := range image.Layers {
			if isOwn {
				own[l.DiffId] = true
			} else {
				foreign[l.DiffId] = l
			}
		}
	}
	for id := range own {
		delete(foreign, id)
	}
	return foreign
}

// receipt returns the diff id and the content of the receipt for the caller's upload of a layer.
func (s *Service) receipt(ctx context.Context, layer string) (id string, content []byte) {
	by := ca.From(ctx)
	content = []byte(s.Digest("receipt of a layer", fmt.Appendf(nil, "%q %q %q", by.ID, by.Key, layer)))
	return fmt.Sprintf("sha256:%x", sha256.Sum256(content)), content
}

// unproven returns the diff ids of the foreign ones among the layers for which the caller has no receipt.
func (s *Service) unproven(ctx context.Context, layers []*api.Layer) (ids []string) {
	foreign := s.foreignLayers(ctx)
	layerOf := map[string]string{}
	var receipts []*api.Layer
	for _, l := range layers {
		if foreign[l.DiffId] != nil {
			id, _ := s.receipt(ctx, l.DiffId)
			receipts = append(receipts, &api.Layer{DiffId: id})
			layerOf[id] = l.DiffId
		}
	}
	if len(receipts) == 0 {
		return nil
	}
	for _, receipt := range s.locate(ctx, receipts).heldByNone(receipts) {
		ids = append(ids, layerOf[receipt.DiffId])
	}
	return ids
}

// toPush returns the diff ids of the layers that are lost, or that the caller has yet to prove.
func (s *Service) toPush(ctx context.Context, layers, lost []*api.Layer) []string {
	ids := diffIDs(lost)
	for _, id := range s.unproven(ctx, layers) {
		if !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// layerToProve returns the layer with this diff id if it is foreign and this engine has no receipt for it, or else nil.
func (s *Service) layerToProve(ctx context.Context, id string) *api.Layer {
	l := s.foreignLayers(ctx)[id]
	if l == nil {
		return nil
	}
	receipt, _ := s.receipt(ctx, id)
	if _, err := s.Files.Stat(receipt); err == nil {
		return nil
	}
	return l
}

// prove reads the whole content of a layer from an upload that has named it, and stores the receipt.
func (s *Service) prove(ctx context.Context, stream *Upload, l *api.Layer) error {
	if err := stream.Send(&api.PushLayerResponse{}); err != nil { // asks for all of it, from offset 0
		return err
	}
	size, err := checkContent(ctx, stream, l)
	if err != nil {
		return err
	}
	if err := s.storeReceipt(ctx, l); err != nil {
		return err
	}
	return stream.Send(&api.PushLayerResponse{Offset: size, Stored: true})
}

// checkContent reads an upload without storing it, and returns its size if it has the hash of the layer.
func checkContent(ctx context.Context, stream *Upload, l *api.Layer) (size uint64, err error) {
	hash := sha256.New()
	var plain []byte
	for size <= l.Size { // more content can't have the right hash
		m, err := stream.Receive()
		if ctx.Err() != nil {
			return 0, context.Cause(ctx)
		}
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return 0, err
		}
		if plain, err = layerchunk.Decode(plain, m.GetChunk().GetFrame()); err != nil {
			return 0, fmt.Errorf("%w: layer %s: %w", layerfile.ErrInvalid, l.DiffId, err)
		}
		hash.Write(plain)
		size += uint64(len(plain))
	}
	if got := fmt.Sprintf("sha256:%x", hash.Sum(nil)); got != l.DiffId {
		return 0, fmt.Errorf("%w: the content that was sent as layer %s has the hash %s",
			layerfile.ErrInvalid, l.DiffId, got)
	}
	return size, nil
}

func (s *Service) storeReceipt(ctx context.Context, l *api.Layer) error {
	id, content := s.receipt(ctx, l.DiffId)
	w, err := s.Files.Begin(id)
	if err != nil {
		return err
	}
	defer w.Close()
	if err := w.Append(layerchunk.Encode(nil, content)); err != nil {
		return err
	}
	return w.Commit()
}
