package image

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/image/layerfile"
	"orch/internal/bytesize"
	"orch/internal/imagearchive"
)

// Engines have syncTimeout to copy an image, and a second for each slowestLink bytes. That ends the wait for a disk
// that hangs; a broken connection is noticed much sooner.
const syncTimeout, slowestLink = 2 * time.Minute, 64 << 10

// Upload is the engine's end of PushLayer and SupplyLayer.
type Upload = connect.BidiStream[api.PushLayerRequest, api.PushLayerResponse]

// Missing returns the diff ids of the layers that have to be pushed. It fails unless a majority of the voters has room
// for what they lack.
func (s *Service) Missing(ctx context.Context, layers []*api.Layer) ([]string, error) {
	for _, l := range layers {
		if err := imagearchive.CheckID(l.GetDiffId()); err != nil {
			return nil, connect.NewError(connect.CodeInvalidArgument, err)
		}
	}
	layers = layersOf(&api.Image{Layers: layers})
	all := s.survey(ctx, layers, func(all reports) bool { return s.checkRoom(all, layers) == nil })
	if err := s.checkRoom(all, layers); err != nil {
		return nil, err
	}
	return s.toPush(ctx, layers, all.missing(layers)), nil
}

func (s *Service) checkRoom(all reports, layers []*api.Layer) error {
	voters, code := all.voters(), connect.CodeUnavailable
	var problems []string
	for _, r := range voters {
		need := uint64(0)
		for _, l := range r.lacks(layers) {
			if holders := all.holders(l.DiffId); len(holders) > 0 {
				l = holders[0].held[l.DiffId] // its real size
			}
			need += min(l.Stored, math.MaxUint64-need)
		}
		if !r.answered {
			problems = append(problems, s.name(r.ID)+" doesn't answer")
		} else if need > r.room {
			code = connect.CodeResourceExhausted
			problems = append(problems, fmt.Sprintf("%s needs up to %s of disk space and has %s to spare",
				s.name(r.ID), bytesize.Format(need), bytesize.Format(r.room)))
		}
	}
	if len(voters)-len(problems) >= majority(len(voters)) {
		return nil
	}
	wayOut := "see `orch doctor`"
	if code == connect.CodeResourceExhausted {
		wayOut = makeRoom
	}
	return connect.NewError(code,
		fmt.Errorf("too few engines can store the image: %s; %s", strings.Join(problems, ", "), wayOut))
}

// Receive stores the layer of an operator's upload on this engine.
func (s *Service) Receive(ctx context.Context, stream *Upload) error {
	return s.coded(s.receive(ctx, stream, func(string) (uint64, error) { return math.MaxUint64, nil }))
}

// receive stores an upload if admit returns the size that its layer may have.
func (s *Service) receive(ctx context.Context, stream *Upload, admit func(id string) (uint64, error)) error {
	first, err := stream.Receive()
	if err != nil {
		return err
	}
	id := first.GetDiffId()
	limit, err := admit(id)
	if err != nil {
		return err
	}
	if l := s.owed(ctx, id); l != nil {
		return s.prove(ctx, stream, l)
	}
	w, err := s.Files.Begin(id)
	if err != nil {
		return err
	}
	defer w.Close()
	stored := w.IsStored()
	if err := stream.Send(&api.PushLayerResponse{Offset: w.Offset(), Stored: stored}); err != nil || stored {
		return err
	}
	for {
		m, err := stream.Receive()
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.Is(err, io.EOF):
			if err := w.Commit(); err != nil {
				return err
			}
			return stream.Send(&api.PushLayerResponse{Offset: w.Offset(), Stored: true})
		case err != nil:
			return err
		case w.Offset() >= limit:
			return fmt.Errorf("%w: layer %s has only %d bytes", layerfile.ErrInvalid, id, limit)
		}
		if err := w.Append(m.GetChunk().GetFrame()); err != nil {
			return err
		}
	}
}

// Replicate returns the layers with their sizes once a majority of the voters has synced them all, or else the ids of
// those that have to be pushed. It calls progress whenever another voter is done.
func (s *Service) Replicate(
	ctx context.Context, ids []string, progress func(synced, needed int),
) (layers []*api.Layer, missing []string, err error) {
	for _, id := range ids {
		layers = append(layers, &api.Layer{DiffId: id})
	}
	distinct := layersOf(&api.Image{Layers: layers})
	all := s.locate(ctx, distinct)
	if missing := s.toPush(ctx, distinct, all.missing(distinct)); len(missing) > 0 {
		return nil, missing, ctx.Err()
	}
	for i, id := range ids {
		layers[i] = all.holders(id)[0].held[id]
	}
	if err = s.syncMajority(ctx, layersOf(&api.Image{Layers: layers}), progress); err == nil {
		return layers, nil, nil
	}
	// The only copy may have turned out to be damaged, or its engine may have died.
	if lost := s.locate(ctx, distinct).missing(distinct); len(lost) > 0 {
		return nil, diffIDs(lost), ctx.Err()
	}
	return nil, nil, err
}

// syncMajority makes all engines fetch the layers, and stops the slow ones once a majority has them. Those continue
// when they see the image's row.
func (s *Service) syncMajority(ctx context.Context, layers []*api.Layer, progress func(synced, needed int)) error {
	var work sync.WaitGroup
	defer work.Wait()
	timeout := syncTimeout
	for _, l := range layers {
		timeout += time.Duration(l.Stored/slowestLink) * time.Second
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	type outcome struct {
		id  string
		err error
	}
	engines := s.Engines()
	outcomes := make(chan outcome, len(engines))
	for _, e := range engines {
		work.Go(func() { outcomes <- outcome{e.ID, s.syncAt(ctx, e, layers)} })
	}
	ended, code := map[string]error{}, connect.CodeUnavailable
	for range engines {
		o := <-outcomes
		ended[o.id] = o.err
		var problems []string
		synced, voters := 0, slices.DeleteFunc(s.Engines(), func(e Engine) bool { return !e.Voter }) // they may change
		for _, e := range voters {
			if err, has := ended[e.ID]; err != nil {
				problems = append(problems, text(err))
				if connect.CodeOf(err) == connect.CodeResourceExhausted {
					code = connect.CodeResourceExhausted
				}
			} else if has {
				synced++
			}
		}
		needed := majority(len(voters))
		if o.err == nil {
			progress(synced, needed)
		}
		if synced >= needed {
			return nil
		}
		if len(voters)-len(problems) < needed {
			return connect.NewError(code, fmt.Errorf("too few engines can store the image: %s",
				strings.Join(problems, "; ")))
		}
	}
	return connect.NewError(code, errors.New("the engines changed while they copied the image: try again"))
}

// syncAt makes an engine fetch layers. Its errors name the engine.
func (s *Service) syncAt(ctx context.Context, e Engine, layers []*api.Layer) error {
	if e.ID == s.ID {
		return s.coded(s.sync(ctx, layers, func(uint64) {}))
	}
	stream, err := s.Client(e.Address).SyncLayers(ctx, connect.NewRequest(&api.SyncLayersRequest{Layers: layers}))
	if err == nil {
		defer stream.Close()
		for stream.Receive() {
		}
		err = stream.Err()
	}
	if err != nil && !connect.IsWireError(err) {
		return fmt.Errorf("engine %s doesn't answer: %s", s.name(e.ID), text(err))
	}
	return err
}
