package image

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// behindTimeout bounds IsBehind, as the loop that calls it also renews the leader's own announcement.
const behindTimeout = time.Second

// IsBehind reports whether an engine lacks layers that a voter has. Such an engine must not get a vote yet: it could
// form a majority that has the row of an image, but not its layers.
func (s *Service) IsBehind(ctx context.Context, engine string) bool {
	layers := layersOf(s.View().Images()...)
	if len(layers) == 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, behindTimeout)
	defer cancel()
	isEnough := func(all reports) bool { return len(all.of(engine).answered()) > 0 && all.hasMajority() }
	all := s.survey(ctx, layers, isEnough)
	lacking := all.of(engine).heldByNone(layers) // all of them, if it hasn't answered
	if len(lacking) == 0 {
		return false
	}
	if !all.hasMajority() {
		return true // only a majority can tell that no engine has a layer
	}
	// Layers that no voter has are lost, so waiting for them would keep the engine from ever voting.
	lost := all.voters().heldByNone(lacking)
	return len(lost) < len(lacking)
}

// CheckCopiesElsewhere returns an error if an engine has layers that a majority of the other voters might lack.
// It copies nothing, as their keepers do that. An engine that doesn't answer may always leave, as keeping it
// would save nothing.
func (s *Service) CheckCopiesElsewhere(ctx context.Context, engine string) error {
	images := s.View().Images()
	if len(images) == 0 || !slices.ContainsFunc(s.Engines(), func(e Engine) bool { return e.ID == engine }) {
		return nil
	}
	all := s.survey(ctx, layersOf(images...), awaitAll)
	// An engine that was just demoted still votes for a moment, but is about to delete its layers.
	v := s.View()
	others := all.voters().where(func(r report) bool { return r.ID != engine && isEngine(v, r.ID) })
	// With this many copies, every majority of the others includes one. That is 1 copy for 2 others, and 2 copies for 3
	// or 4.
	needed := len(others) - majority(len(others)) + 1
	for _, image := range images {
		for _, l := range image.Layers {
			hasIt := len(all.of(engine).holders(l.DiffId)) > 0
			if hasIt && len(others.holders(l.DiffId)) < needed {
				return fmt.Errorf("too few other engines have image %s of stack %q yet: try again once "+
					"`orch image ls` shows their copies; if they don't appear, see `orch doctor`",
					shortID(image.Id), image.Stack)
			}
		}
	}
	return nil
}
