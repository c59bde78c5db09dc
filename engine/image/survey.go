package image

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/image/layerfile"
)

// The state doesn't record which engine has which layer. Whoever needs to know runs a survey: it asks all engines, and
// gets one report for each. An engine that hasn't answered has a report, too, in which it holds nothing.

const (
	// surveyTimeout is how long an engine may take to say which layers it has.
	surveyTimeout = 5 * time.Second
	// surveyGrace is how long a survey that has enough answers still waits for the others.
	surveyGrace = 100 * time.Millisecond
)

// report is what an engine has of the layers that it was asked for.
type report struct {
	Engine
	answered bool
	held     map[string]*api.Layer // by diff id
	room     uint64                // bytes that it can still store
}

// lacks returns the layers that the engine doesn't have.
func (r report) lacks(layers []*api.Layer) []*api.Layer {
	return slices.DeleteFunc(slices.Clone(layers), func(l *api.Layer) bool { return r.held[l.DiffId] != nil })
}

// reports has a report for each engine.
type reports []report

func (all reports) where(matches func(report) bool) reports {
	found := make(reports, 0, len(all))
	for _, r := range all {
		if matches(r) {
			found = append(found, r)
		}
	}
	return found
}

// of returns the report of one engine, or none if the id is unknown.
func (all reports) of(engine string) reports {
	return all.where(func(r report) bool { return r.ID == engine })
}

func (all reports) answered() reports { return all.where(func(r report) bool { return r.answered }) }

// hasMajority reports whether a majority of the voters has answered.
func (all reports) hasMajority() bool {
	voters := all.voters()
	return len(voters.answered()) >= majority(len(voters))
}

func (all reports) voters() reports { return all.where(func(r report) bool { return r.Voter }) }

func (all reports) holders(id string) reports {
	return all.where(func(r report) bool { return r.held[id] != nil })
}

// heldByNone returns the layers that no engine has reported.
func (all reports) heldByNone(layers []*api.Layer) []*api.Layer {
	for _, r := range all {
		layers = r.lacks(layers)
	}
	return layers
}

// storedSize returns how much disk space layers take. It only uses the size that a client has announced if no engine
// has the layer.
func (all reports) storedSize(layers []*api.Layer) uint64 {
	var sum uint64
	for _, l := range layers {
		size := l.Stored
		if holders := all.holders(l.DiffId); len(holders) > 0 {
			size = holders[0].held[l.DiffId].Stored
		}
		sum += min(size, math.MaxUint64-sum) // announced sizes must not overflow the sum
	}
	return sum
}

// majority returns how many of the voters are a majority.
func majority(voters int) int { return voters/2 + 1 }

// survey asks all engines which of the layers they have. It stops waiting for slow ones once isEnough accepts
// the answers so far.
func (s *Service) survey(ctx context.Context, layers []*api.Layer, isEnough func(reports) bool) reports {
	var work sync.WaitGroup
	defer work.Wait() // runs after cancel, which ends the slow requests
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	engines := s.Engines()
	ids := diffIDs(layers)
	all := make(reports, len(engines))
	answers := make(chan report, len(engines))
	for i, e := range engines {
		all[i].Engine = e
		work.Go(func() { answers <- s.requestReport(ctx, e, ids) })
	}
	var grace <-chan time.Time // nil, and so never ready, until the answers are enough
	for range engines {
		select {
		case r := <-answers:
			all[slices.Index(engines, r.Engine)] = r
		case <-grace:
			return all
		}
		if grace == nil && isEnough(all) {
			grace = time.After(surveyGrace)
		}
	}
	return all
}

// awaitAll has a survey wait for all engines.
func awaitAll(reports) bool { return false }

// locate is a survey that is over once each of the layers was found.
func (s *Service) locate(ctx context.Context, layers []*api.Layer) reports {
	return s.survey(ctx, layers, func(all reports) bool { return len(all.heldByNone(layers)) == 0 })
}

func (s *Service) requestReport(ctx context.Context, e Engine, ids []string) report {
	call := s.CheckLayers
	if e.ID != s.ID {
		call = s.Client(e.Address).CheckLayers
	}
	out, err := call(ctx, connect.NewRequest(&api.CheckLayersRequest{DiffIds: ids}))
	if err != nil {
		s.Logger.Debug("an engine doesn't say which layers it has", "node", e.ID, "error", err)
		return report{Engine: e}
	}
	r := report{Engine: e, answered: true, held: map[string]*api.Layer{}, room: out.Msg.Room}
	for _, l := range out.Msg.Held {
		r.held[l.DiffId] = l
	}
	return r
}

// CheckLayers implements apiconnect.ImageServiceHandler.
func (s *Service) CheckLayers(
	_ context.Context, r *connect.Request[api.CheckLayersRequest],
) (*connect.Response[api.CheckLayersResponse], error) {
	room, err := s.Files.Spare()
	if err != nil {
		return nil, s.withCode(err)
	}
	out := &api.CheckLayersResponse{Room: room}
	for _, id := range r.Msg.DiffIds {
		switch info, err := s.Files.Stat(id); {
		case err == nil:
			out.Held = append(out.Held, &api.Layer{DiffId: id, Size: info.Size, Stored: info.Stored})
		case errors.Is(err, layerfile.ErrInvalid):
			return nil, s.withCode(err)
		default:
			s.noteUnreadable(err)
		}
	}
	return connect.NewResponse(out), nil
}

// noteUnreadable logs why a layer can't be read, unless it is simply missing, and starts the repair of a damaged one.
func (s *Service) noteUnreadable(err error) {
	if errors.Is(err, layerfile.ErrDamaged) {
		s.Wake()
	}
	if !errors.Is(err, layerfile.ErrMissing) {
		s.Logger.Warn("cannot read a layer of an image", "error", err)
	}
}

// Holders returns the ids of the engines that have all layers of each image, in order. Engines that don't answer are
// left out.
func (s *Service) Holders(ctx context.Context, images []*api.Image) [][]string {
	if len(images) == 0 {
		return nil
	}
	all := s.survey(ctx, layersOf(images...), awaitAll)
	holders := make([][]string, len(images))
	for i, image := range images {
		for _, r := range all {
			if r.answered && len(r.lacks(image.GetLayers())) == 0 {
				holders[i] = append(holders[i], r.ID)
			}
		}
	}
	return holders
}
