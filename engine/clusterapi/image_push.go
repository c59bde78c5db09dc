package clusterapi

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/security/access"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/imagearchive"
)

// A client pushes an image in three steps: BeginPush says which layers are missing, PushLayer uploads each of them to
// one engine, and CommitImage has them copied to the other engines and stores the image's row.

// Images is the layers of the stored images, on all engines. See image.Service for the methods.
type Images interface {
	Missing(ctx context.Context, layers []*api.Layer) ([]string, error)
	Receive(context.Context, *connect.BidiStream[api.PushLayerRequest, api.PushLayerResponse]) error
	Replicate(
		ctx context.Context, ids []string, progress func(synced, needed int),
	) (layers []*api.Layer, missing []string, err error)
	Holders(ctx context.Context, images []*api.Image) [][]string
	Available(ctx context.Context, images []*api.Image) error
	CheckCopiesElsewhere(ctx context.Context, engine string) error
}

// maxSourceLength is the length in bytes of the longest source of an image.
const maxSourceLength = 256

// BeginPush returns which layers of an image have to be pushed.
func (s *Server) BeginPush(
	ctx context.Context, r *connect.Request[api.BeginPushRequest],
) (*connect.Response[api.BeginPushResponse], error) {
	if err := s.mayPush(ctx, r.Msg.Stack); err != nil {
		return nil, err
	}
	missing, err := s.Images.Missing(ctx, r.Msg.Layers)
	return respond(&api.BeginPushResponse{Missing: missing}, err)
}

// mayPush returns an error if the row of an image would be refused, so that nothing is uploaded in vain.
func (s *Server) mayPush(ctx context.Context, stack string) error {
	v := s.Store.View()
	if !spec.IsName(stack) {
		return invalid("invalid stack name %.80q", stack)
	}
	if !allEnginesKnow(v, putImage(&api.Image{Stack: stack})) {
		return blocked(
			"the cluster can't store images until all engines are upgraded: `orch cluster info` shows their versions")
	}
	return access.MayChange(v, ca.From(ctx), stack)
}

func putImage(image *api.Image) *api.Command {
	return &api.Command{Kind: &api.Command_PutImage{PutImage: image}}
}

// PushLayer stores a layer on this engine. A layer belongs to no stack, so the method's policy admits any deployer.
func (s *Server) PushLayer(
	ctx context.Context, stream *connect.BidiStream[api.PushLayerRequest, api.PushLayerResponse],
) error {
	return s.Images.Receive(ctx, stream)
}

// CommitImage stores the row of an image, once a majority of the engines has synced its layers.
func (s *Server) CommitImage(
	ctx context.Context, r *connect.Request[api.CommitImageRequest],
	stream *connect.ServerStream[api.CommitImageResponse],
) error {
	if err := s.mayPush(ctx, r.Msg.Stack); err != nil {
		return err
	}
	config, err := imagearchive.ParseConfig(r.Msg.Config)
	if err != nil {
		return invalid("%w", err)
	}
	if slices.ContainsFunc(r.Msg.Sources, func(source string) bool { return len(source) > maxSourceLength }) {
		return invalid("a source of an image may have at most %d bytes", maxSourceLength)
	}
	response := &api.CommitImageResponse{}
	layers, missing, err := s.Images.Replicate(ctx, config.DiffIDs, func(synced, needed int) {
		response.Synced, response.Needed = uint32(synced), uint32(needed)
		_ = stream.Send(response) // if the client is gone, ctx ends
	})
	if err != nil {
		return err
	}
	if len(missing) > 0 { // the client has to push these first
		response.Missing = missing
		return stream.Send(response)
	}
	image := &api.Image{
		Stack: r.Msg.Stack, Id: config.ID, Platform: config.Platform, Config: config.JSON, Layers: layers,
		Sources: r.Msg.Sources,
	}
	if built := timestamppb.New(config.Created); !config.Created.IsZero() && built.IsValid() {
		image.BuiltAt = built
	}
	if err := recordOrigin(s.Store.View(), ca.From(ctx), image, r.Msg.From); err != nil {
		return err
	}
	audit.Describe(ctx, &api.AuditEntry{About: "an image of stack " + image.Stack, Detail: image.Id})
	if _, err := s.propose(ctx, putImage(image)); err != nil {
		return err
	}
	response.Image = s.Store.View().Image(image.Stack, image.Id)
	if response.Image == nil {
		return connect.NewError(connect.CodeAborted, errors.New("the image was removed right away: push it again"))
	}
	return stream.Send(response)
}

// recordsPushers is the command set since which the row of an image says where it came from.
const recordsPushers = 12

// recordOrigin notes who pushes an image. One that is taken from another stack keeps the pushers that it had there.
// takenFrom names that stack, and is "" for an ordinary push.
//
// A pusher is recorded as the stacks that it may deploy, where none stands for all. The image is later only offered to
// stacks that all of its pushers could have deployed anyway.
func recordOrigin(v state.View, by ca.Identity, image *api.Image, takenFrom string) error {
	// Taking an image also needs the right to deploy the stack that it comes from.
	if err := access.MayChange(v, by, cmp.Or(takenFrom, image.Stack)); err != nil {
		return err
	}
	original := v.Image(takenFrom, image.Id)
	if takenFrom != "" && original == nil {
		return blocked("stack %.80q no longer has the image: run the command again", takenFrom)
	}
	if v.Cluster().GetVersion() >= recordsPushers {
		pusher := &api.ImagePusher{}
		if !by.Local { // a caller on the daemon's socket may deploy all stacks
			pusher.Stacks = v.Operator(by.ID).GetStacks()
		}
		image.Pushers = append(slices.Clone(state.Pushers(original)), pusher)
		image.TakenFrom = takenFrom
	}
	return nil
}
