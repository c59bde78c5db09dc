package clusterapi

import (
	"context"
	"errors"
	"fmt"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/control/rotate"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/state"
)

// StartSecretRotation starts to rotate a secret of the cluster through its stacks. The leader's loop does the rest.
func (s *Server) StartSecretRotation(
	ctx context.Context, r *connect.Request[api.StartSecretRotationRequest],
) (*connect.Response[api.StartSecretRotationResponse], error) {
	// The cluster's version is the newest command set that all engines know. It is 0 until the cluster is created.
	if set := s.Store.View().Cluster().GetVersion(); set > 0 && set < state.RotatesSecrets {
		return nil, connect.NewError(connect.CodeUnimplemented, errors.New(
			"rotating a secret through several stacks needs a newer orch on all engines: run `orch upgrade`"))
	}
	if err := s.mayChange(ctx, wholeCluster); err != nil {
		return nil, err
	}
	if len(r.Msg.Value) == 0 {
		return nil, invalid("the new value of secret %q is empty", r.Msg.Name)
	}
	value, err := s.drafts().Seal(wholeCluster, r.Msg.Name, r.Msg.Value)
	if err == nil {
		err = s.drafts().CheckUsers(wholeCluster, r.Msg.Name, r.Msg.Value)
	}
	if err != nil {
		return nil, s.draftError(err)
	}
	rotation, err := s.startRotation(ctx, value, r.Msg.Accept)
	// The loop may just have advanced the rotation that this one supersedes.
	for try := 1; hasLostRace(err) && try < maxStarts; try++ {
		rotation, err = s.startRotation(ctx, value, r.Msg.Accept)
	}
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&api.StartSecretRotationResponse{Rotation: withoutAddress(rotation)}), nil
}

// maxStarts is how often the start of a rotation is tried while the state changes under it.
const maxStarts = 3

// startRotation commits a new rotation, unless one to the same value is in progress, and returns it.
func (s *Server) startRotation(
	ctx context.Context, value *api.SecretValue, accepted []string,
) (*api.SecretRotation, error) {
	v, by := s.Store.View(), ca.From(ctx)
	if v.CurrentSecret(wholeCluster, value.Name) == nil {
		return nil, notFound(v, "secret", value.Name)
	}
	if running := rotate.InProgress(v, value); running != nil {
		return running, nil
	}
	stacks := rotate.Stacks(v, v.CurrentSecret(wholeCluster, value.Name))
	if err := s.drafts().CheckRotation(ctx, stacks, value, accepted); err != nil {
		return nil, s.draftError(err)
	}
	c, err := rotate.Planner{Key: s.Key}.Start(v, value, by.ID, by.Address)
	if err != nil {
		return nil, s.draftError(err)
	}
	if c.Audit != nil { // the command also releases the first stack
		audit.Describe(ctx, c.Audit)
	}
	_, err = s.propose(ctx, c)
	return c.GetPutSecretRotation().Rotation, err
}

// WatchSecretRotation sends the newest rotation of a secret after each change, until the secret is removed.
func (s *Server) WatchSecretRotation(
	ctx context.Context, r *connect.Request[api.WatchSecretRotationRequest],
	out *connect.ServerStream[api.SecretRotationStatus],
) error {
	missing := connect.NewError(connect.CodeNotFound, fmt.Errorf("secret %q has not been rotated through several "+
		"stacks; in a single stack, a rotation is a release, which `orch stack releases STACK` shows", r.Msg.Name))
	if _, err := findSecret(s.Store.View(), r.Msg.Name); err != nil {
		return err
	}
	var status *api.SecretRotationStatus
	statusIn := func(v state.View) *api.SecretRotationStatus {
		rotation := v.SecretRotation(r.Msg.Name)
		if rotation == nil {
			return nil
		}
		// This is called several times a second, so the status is only built again when the row has changed.
		if rotation.Generation != status.GetRotation().GetGeneration() {
			status = &api.SecretRotationStatus{
				Rotation: withoutAddress(rotation), Refusals: rotate.Planner{Key: s.Key}.Refusals(v, rotation),
			}
		}
		return status
	}
	return streamStatus(ctx, s, out, watched[*api.SecretRotationStatus]{status: statusIn, notFound: missing})
}

// withoutAddress returns a rotation without its operator's address, which only admins may read, in the audit log.
func withoutAddress(r *api.SecretRotation) *api.SecretRotation {
	r = proto.CloneOf(r)
	r.From = ""
	return r
}
