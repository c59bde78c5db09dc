// Package image stores the layers of the cluster's images on the engines, and serves them to nodes. The log has the
// rows of images, and this package keeps each engine's files level with them. See DESIGN.md beside this file.
//
// All methods of a Service may be called concurrently.
package image

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/image/layerfile"
	"orch/engine/state"
	"orch/internal/imagearchive"
	"orch/internal/wake"
)

// Engine is one of raft's servers.
type Engine struct {
	ID, Address string
	Voter       bool
}

// Service is an engine's part of the image store. It implements api.ImageService; package access has checked the
// caller's role. All fields must be set, except KeptImages and RegistryCredential.
type Service struct {
	ID      string // of this engine
	Files   *layerfile.Store
	View    func() state.View
	Engines func() []Engine                                    // including this one
	Client  func(address string) apiconnect.ImageServiceClient // for another engine
	Leads   func() bool
	// IsCurrent reports whether the view is recent enough for files to be deleted by it.
	IsCurrent func() bool
	// Ask sends a query to a node. Only the leader calls it.
	Ask    func(ctx context.Context, node string, query *api.Ask) (*api.Answer, error)
	Logger *slog.Logger
	// Digest returns a hash that only engines can compute, the same on each.
	Digest func(name string, value []byte) string

	// KeptImages serves ListKeptImages.
	KeptImages func(
		context.Context, *connect.Request[api.ListKeptImagesRequest],
	) (*connect.Response[api.ListKeptImagesResponse], error)
	// RegistryCredential serves GetRegistryCredential.
	RegistryCredential func(
		context.Context, *connect.Request[api.GetRegistryCredentialRequest],
	) (*connect.Response[api.GetRegistryCredentialResponse], error)

	changed   wake.Signal   // wakes Run
	turns     chan struct{} // has a value for each layer that is being sent to a worker
	turnsOnce sync.Once
}

// ListKeptImages implements apiconnect.ImageServiceHandler.
func (s *Service) ListKeptImages(
	ctx context.Context, r *connect.Request[api.ListKeptImagesRequest],
) (*connect.Response[api.ListKeptImagesResponse], error) {
	if s.KeptImages == nil {
		return nil, connect.NewError(connect.CodeUnimplemented, errors.ErrUnsupported)
	}
	return s.KeptImages(ctx, r)
}

// GetRegistryCredential implements apiconnect.ImageServiceHandler.
func (s *Service) GetRegistryCredential(
	ctx context.Context, r *connect.Request[api.GetRegistryCredentialRequest],
) (*connect.Response[api.GetRegistryCredentialResponse], error) {
	if s.RegistryCredential == nil {
		return nil, connect.NewError(connect.CodeUnimplemented, errors.ErrUnsupported)
	}
	return s.RegistryCredential(ctx, r)
}

// fullDiskAdvice is the way out of a full disk.
const fullDiskAdvice = "free up disk space there, or have an admin run `orch image prune --recent --old-releases`"

// withCode gives an error of this engine's files the code that clients act on. It adds the engine's name, unless the
// problem is with what was sent.
func (s *Service) withCode(err error) error {
	if _, has := errors.AsType[*connect.Error](err); has || err == nil {
		return err
	}
	code := connect.CodeUnavailable
	switch {
	case errors.Is(err, layerfile.ErrInvalid):
		return connect.NewError(connect.CodeInvalidArgument, err)
	case errors.Is(err, layerfile.ErrConflict):
		return connect.NewError(connect.CodeAborted, err)
	case errors.Is(err, layerfile.ErrMissing):
		code = connect.CodeNotFound
	case errors.Is(err, layerfile.ErrDamaged):
		code = connect.CodeDataLoss
	case errors.Is(err, layerfile.ErrFull):
		code = connect.CodeResourceExhausted
		err = fmt.Errorf("%w: %s", err, fullDiskAdvice)
	}
	return connect.NewError(code, fmt.Errorf("engine %s: %w", s.nodeName(s.ID), err))
}

// messageOf returns an error's message without its code.
func messageOf(err error) string {
	if coded, ok := errors.AsType[*connect.Error](err); ok {
		return coded.Message()
	}
	return err.Error()
}

// nodeName returns the name of a node.
func (s *Service) nodeName(id string) string { return cmp.Or(s.View().Node(id).GetName(), id) }

// layersOf returns the distinct layers of images, in their order.
func layersOf(images ...*api.Image) []*api.Layer {
	var all []*api.Layer
	seen := map[string]bool{}
	for _, image := range images {
		for _, l := range image.GetLayers() {
			if !seen[l.DiffId] {
				seen[l.DiffId] = true
				all = append(all, l)
			}
		}
	}
	return all
}

func distinctLayers(layers []*api.Layer) []*api.Layer { return layersOf(&api.Image{Layers: layers}) }

func diffIDs(layers []*api.Layer) []string {
	ids := make([]string, len(layers))
	for i, l := range layers {
		ids[i] = l.GetDiffId()
	}
	return ids
}

var shortID = imagearchive.ShortID
