package image

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/image/layerfile"
	"orch/internal/bytesize"
	"orch/internal/imagearchive"
)

// A push has three steps. The leader says which layers no engine has (Missing). The client uploads each of them to the
// engine that it is connected to (Receive). Then the leader has all engines copy them (Replicate). The image's row is
// only proposed once a majority of the voters has its layers, so an image survives whatever the log survives.

// Engines have syncTimeout to copy an image, and a second for each slowestLink bytes. That ends the wait for a disk
// that hangs; a broken connection is noticed much sooner.
const syncTimeout, slowestLink = 2 * time.Minute, 64 << 10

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
	return s.toPush(ctx, layers, all.missing(layers)), nil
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

// Replicate returns the layers with their sizes once a majority of the voters has synced them all, or else the ids of
// those that have to be pushed. It calls progress whenever another voter is done.
func (s *Service) Replicate(
	ctx context.Context, ids []string, progress func(synced, needed int),
) (layers []*api.Layer, missing []string, err error) {
	for _, id := range ids {
		layers = append(layers, &api.Layer{DiffId: id})
	}
	distinct := distinctLayers(layers)
	all := s.locate(ctx, distinct)
	if missing := s.toPush(ctx, distinct, all.missing(distinct)); len(missing) > 0 {
		return nil, missing, ctx.Err() // if ctx has ended, layers only seem missing because no engine could answer
	}
	// Each layer has a holder now, whose report has its real sizes. An image may have the same layer twice.
	for i, id := range ids {
		layers[i] = all.holders(id)[0].held[id]
	}
	if err = s.syncMajority(ctx, distinctLayers(layers), progress); err == nil {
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
	defer work.Wait() // runs after cancel, which stops the slow ones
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
	ended := map[string]error{} // by engine id
	code := connect.CodeUnavailable
	for range engines {
		o := <-outcomes
		ended[o.id] = o.err
		tally := tallySyncs(s.Engines(), ended) // the voters may have changed meanwhile
		if tally.hasFullDisk {
			code = connect.CodeResourceExhausted
		}
		needed := majority(tally.voters)
		if o.err == nil {
			progress(tally.synced, needed)
		}
		if tally.synced >= needed {
			return nil
		}
		if tally.voters-len(tally.problems) < needed { // even if all the rest succeed, they are no majority
			return connect.NewError(code, fmt.Errorf("too few engines can store the image: %s",
				strings.Join(tally.problems, "; ")))
		}
	}
	// All engines that were asked have finished, so the majority depends on a voter that has joined since.
	return connect.NewError(code, errors.New("the engines changed while they copied the image: try again"))
}

// syncTally says how far the voters have got with copying an image.
type syncTally struct {
	voters, synced int
	problems       []string // one for each voter that has failed
	hasFullDisk    bool     // one of them lacks room
}

// tallySyncs counts the voters among the engines. ended has the results of the engines that have finished, by id.
func tallySyncs(engines []Engine, ended map[string]error) syncTally {
	var tally syncTally
	for _, e := range engines {
		if !e.Voter {
			continue
		}
		tally.voters++
		err, hasEnded := ended[e.ID]
		if err != nil {
			tally.problems = append(tally.problems, messageOf(err))
			tally.hasFullDisk = tally.hasFullDisk || connect.CodeOf(err) == connect.CodeResourceExhausted
		} else if hasEnded {
			tally.synced++
		}
	}
	return tally
}

// syncAt makes an engine fetch layers. Its errors name the engine.
func (s *Service) syncAt(ctx context.Context, e Engine, layers []*api.Layer) error {
	if e.ID == s.ID {
		return s.withCode(s.sync(ctx, layers, func(uint64) {}))
	}
	stream, err := s.Client(e.Address).SyncLayers(ctx, connect.NewRequest(&api.SyncLayersRequest{Layers: layers}))
	if err == nil {
		defer stream.Close()
		for stream.Receive() { // the messages only report progress; the end of the stream has the result
		}
		err = stream.Err()
	}
	if err != nil && !connect.IsWireError(err) { // an error that the engine itself has sent already names it
		return fmt.Errorf("engine %s doesn't answer: %s", s.nodeName(e.ID), messageOf(err))
	}
	return err
}
