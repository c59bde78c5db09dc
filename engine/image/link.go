package image

import (
	"context"
	"errors"
	"fmt"

	"orch/engine/api"
	"orch/engine/image/layerfile"
)

// Link gives another store hard links to all layers of images, for a backup. It first fetches those that this engine
// lacks, and returns the diff ids of those that are lost: all engines have answered that they lack them, too.
func (s *Service) Link(ctx context.Context, images []*api.Image, to *layerfile.Store) (lost []string, err error) {
	var lacking []*api.Layer
	for _, l := range layersOf(images...) {
		_, err := s.Files.Stat(l.DiffId) // unlike Link, it notices a truncated file
		if err == nil {
			err = s.Files.Link(l.DiffId, to)
		}
		if errors.Is(err, layerfile.ErrMissing) || errors.Is(err, layerfile.ErrDamaged) {
			lacking = append(lacking, l)
		} else if err != nil {
			return nil, err
		}
	}
	if len(lacking) == 0 {
		return nil, nil
	}
	all := s.locate(ctx, lacking)
	allHaveAnswered := len(all.answered()) == len(all)
	for _, l := range lacking {
		holders := all.holders(l.DiffId)
		if len(holders) == 0 && allHaveAnswered {
			lost = append(lost, l.DiffId)
			continue
		}
		err := s.fetch(ctx, l, holders) // fails without holders, as a silent engine may still have the layer
		if err == nil {
			err = s.Files.Link(l.DiffId, to)
		}
		if err != nil {
			return nil, fmt.Errorf("engine %s lacks a layer of an image: %w; `orch image ls` shows who has it",
				s.nodeName(s.ID), err)
		}
	}
	return lost, nil
}
