package image

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
)

// Engines have syncTimeout to copy an image, and a second for each slowestLink bytes. That ends the wait for a disk
// that hangs; a broken connection is noticed much sooner.
const syncTimeout, slowestLink = 2 * time.Minute, 64 << 10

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
	if missing := s.toPush(ctx, distinct, all.heldByNone(distinct)); len(missing) > 0 {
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
	if lost := s.locate(ctx, distinct).heldByNone(distinct); len(lost) > 0 {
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
	ended := map[string]error{}     // by engine id
	code := connect.CodeUnavailable // of a failure, unless any voter reports a full disk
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
