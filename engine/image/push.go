package image

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/image/layerfile"
	"orch/internal/bytesize"
	"orch/internal/imagearchive"
)

// A push has three steps. The leader says which layers no engine has (Missing). The client uploads each of them to the
// engine that it is connected to (Receive). Then the leader has all engines copy them (Replicate). The image's row is
// only proposed once a majority of the voters has its layers, so an image survives whatever the log survives.

// Upload is the engine's end of PushLayer and SupplyLayer.
type Upload = connect.BidiStream[api.PushLayerRequest, api.PushLayerResponse]

// Missing returns the diff ids of the layers that have to be pushed: those that no engine has, and those that the
// caller must prove to have (proof.go). It fails unless a majority of the voters has room for what they lack.
func (s *Service) Missing(ctx context.Context, layers []*api.Layer) ([]string, error) {
	for _, l := range layers {
		if err := imagearchive.CheckID(l.GetDiffId()); err != nil {
			return nil, connect.NewError(connect.CodeInvalidArgument, err)
		}
	}
	layers = distinctLayers(layers)
	isEnough := func(all reports) bool { return s.checkRoom(all, layers) == nil }
	all := s.survey(ctx, layers, isEnough)
	if err := s.checkRoom(all, layers); err != nil {
		return nil, err
	}
	return s.toPush(ctx, layers, all.heldByNone(layers)), nil
}

// checkRoom returns an error unless a majority of the voters has answered, and has room for the layers that it lacks.
func (s *Service) checkRoom(all reports, layers []*api.Layer) error {
	voters := all.voters()
	code := connect.CodeUnavailable
	var problems []string
	for _, r := range voters {
		need := all.storedSize(r.lacks(layers))
		if !r.answered {
			problems = append(problems, s.nodeName(r.ID)+" doesn't answer")
		} else if need > r.room {
			code = connect.CodeResourceExhausted
			problems = append(problems, fmt.Sprintf("%s needs up to %s of disk space and has %s to spare",
				s.nodeName(r.ID), bytesize.Format(need), bytesize.Format(r.room)))
		}
	}
	if len(voters)-len(problems) >= majority(len(voters)) {
		return nil
	}
	advice := "see `orch doctor`"
	if code == connect.CodeResourceExhausted {
		advice = fullDiskAdvice
	}
	return connect.NewError(code,
		fmt.Errorf("too few engines can store the image: %s; %s", strings.Join(problems, ", "), advice))
}

// Receive stores the layer of an operator's upload on this engine.
func (s *Service) Receive(ctx context.Context, stream *Upload) error {
	admitAnySize := func(string) (uint64, error) { return math.MaxUint64, nil } // no row says yet how large it is
	return s.withCode(s.receive(ctx, stream, admitAnySize))
}

// receive stores an upload, whose first message names the layer. admit refuses that layer, or returns the largest
// uncompressed size that it may have.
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
	if l := s.layerToProve(ctx, id); l != nil { // only other teams' stacks have it: see proof.go
		return s.prove(ctx, stream, l)
	}
	w, err := s.Files.Begin(id)
	if err != nil {
		return err
	}
	defer w.Close()
	// Tell the sender where to continue an interrupted upload, or that there is nothing to send.
	stored := w.IsStored()
	if err := stream.Send(&api.PushLayerResponse{Offset: w.Offset(), Stored: stored}); err != nil || stored {
		return err
	}
	return receiveChunks(ctx, stream, w, id, limit)
}

// receiveChunks writes the rest of an upload, and commits the layer at its end. limit is its uncompressed size at most.
func receiveChunks(ctx context.Context, stream *Upload, w *layerfile.Writer, id string, limit uint64) error {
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
