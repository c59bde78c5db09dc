package image

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/image/layerfile"
)

// chunkTimeout is how long an engine waits for the next chunk from another one.
const chunkTimeout = time.Minute

// SyncLayers implements apiconnect.ImageServiceHandler. During a push, the leader calls it on the other engines.
func (s *Service) SyncLayers(
	ctx context.Context, r *connect.Request[api.SyncLayersRequest],
	stream *connect.ServerStream[api.SyncLayersResponse],
) error {
	return s.withCode(s.sync(ctx, r.Msg.Layers, func(fetched uint64) {
		_ = stream.Send(&api.SyncLayersResponse{Fetched: fetched}) // if the caller is gone, ctx ends
	}))
}

// sync returns once this engine has the layers of a push on its disk, safe from the keeper. After each one that it has
// fetched, it calls progress with the bytes so far.
func (s *Service) sync(ctx context.Context, layers []*api.Layer, progress func(fetched uint64)) error {
	if lacking := s.absentHere(layers); len(lacking) > 0 {
		all := s.locate(ctx, lacking)
		fetched := uint64(0)
		for _, l := range lacking {
			if err := s.fetch(ctx, l, all.holders(l.DiffId)); err != nil {
				return err
			}
			fetched += l.Stored
			progress(fetched)
		}
	}
	// No row names these layers yet. Pinning them keeps the keeper from deleting them before one does.
	return s.Files.Pin(diffIDs(layers)...)
}

// absentHere returns the layers that this engine doesn't have.
func (s *Service) absentHere(layers []*api.Layer) (lacking []*api.Layer) {
	for _, l := range layers {
		if _, err := s.Files.Stat(l.GetDiffId()); err != nil {
			s.noteUnreadable(err)
			lacking = append(lacking, l)
		}
	}
	return lacking
}

// fetch copies a layer from one of its holders. If that fails, the next one continues at the same place.
func (s *Service) fetch(ctx context.Context, l *api.Layer, holders reports) error {
	err := fmt.Errorf("no engine that answers has layer %s", shortID(l.DiffId))
	for _, i := range rand.Perm(len(holders)) { // in a random order, to spread the load
		err = s.fetchFrom(ctx, l, holders[i].Engine)
		// The partial file from an earlier upload had wrong content, and is gone now. This holder isn't to blame, so it
		// gets another try, from the start.
		if errors.Is(err, layerfile.ErrConflict) {
			err = s.fetchFrom(ctx, l, holders[i].Engine)
		}
		if err == nil || errors.Is(err, layerfile.ErrFull) || ctx.Err() != nil {
			break // it is done, or no other holder would help
		}
	}
	return err
}

// fetchFrom copies the part of a layer that this engine lacks from another one.
func (s *Service) fetchFrom(ctx context.Context, l *api.Layer, from Engine) error {
	w, err := s.Files.Begin(l.DiffId)
	if err != nil {
		return err
	}
	defer w.Close()
	if w.IsStored() {
		return nil // another upload has completed it meanwhile
	}
	// Don't fill the disk in each attempt, only to find that the layer doesn't fit.
	room, err := s.Files.Room()
	if err != nil {
		return err
	}
	// Stored is compressed and the offset isn't, so this may underestimate. Append checks the room again.
	if remaining := l.Stored - min(l.Stored, w.Offset()); room < remaining {
		return layerfile.ErrFull
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stalled := time.AfterFunc(chunkTimeout, cancel)
	defer stalled.Stop()
	stream, err := s.Client(from.Address).FetchLayer(ctx,
		connect.NewRequest(&api.FetchLayerRequest{DiffId: l.DiffId, Offset: w.Offset()}))
	if err == nil {
		defer stream.Close()
		defer cancel() // first, so that Close doesn't read the rest
		for stream.Receive() {
			if err := w.Append(stream.Msg().Frame); err != nil {
				return err
			}
			stalled.Reset(chunkTimeout)
		}
		err = stream.Err()
	}
	// InvalidArgument means that the offset is beyond the layer's end. The partial file is wrong then, so Commit has to
	// run: it finds the wrong hash, and discards the file.
	if err != nil && connect.CodeOf(err) != connect.CodeInvalidArgument {
		return fmt.Errorf("cannot fetch layer %s from %s: %s", shortID(l.DiffId), s.nodeName(from.ID), messageOf(err))
	}
	return w.Commit()
}
