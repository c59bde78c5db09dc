package clusterapi

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/control/rotate"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/state"
)

// There are two ways to rotate a secret. RotateSecret commits a release for each stack right away, and doesn't wait for
// their outcomes. StartSecretRotation only stores a row, from which the leader's loop releases the stacks that use a
// secret of the cluster.
//
// A value whose Stack is "" belongs to the cluster. One that is marked as External is a stack's own, set by an
// operator. Any other came with a release of its stack.

// RotateSecret gives a secret another value, and releases the stacks that use it. If the release that
// brings the value is rolled back, the earlier one is current again.
func (s *Server) RotateSecret(
	ctx context.Context, r *connect.Request[api.RotateSecretRequest],
) (*connect.Response[api.RotateSecretResponse], error) {
	v := s.Store.View()
	old, err := findSecret(v, r.Msg.Name)
	if err != nil {
		return nil, err
	}
	if err := s.mayChange(ctx, old.Stack); err != nil { // also for a dry run, which tells whether a value is current
		return nil, err
	}
	stacks := rotate.Stacks(v, old) // those that use it
	cameWithRelease := old.Stack != "" && !old.External
	if cameWithRelease && len(stacks) == 0 {
		return nil, invalid("stack %q has no secret %q any more: its value is only kept for rollbacks and volumes",
			old.Stack, old.Name)
	}
	value, err := s.newSecretValue(v, old, r.Msg)
	if err != nil {
		return nil, err
	}
	// Any stack with rotate = False prevents the rotation, even one that the request leaves out.
	if err := draft.CheckFixed(v, old.Stack, old.Name, value.Digest); err != nil {
		return nil, s.draftError(err)
	}
	if old.External { // the new value is the stack's own, too
		// ConfinedTo records who has set it, if that operator is limited to stacks.
		value.External, value.ConfinedTo = true, holderOf(ctx, v)
	}
	out := &api.RotateSecretResponse{Digest: value.Digest, Replaced: old.Digest}
	if r.Msg.Stack != "" { // only this one of its stacks gets the value now
		if !slices.Contains(stacks, r.Msg.Stack) {
			return nil, invalid("stack %q doesn't use secret %q", r.Msg.Stack, old.Name)
		}
		stacks = []string{r.Msg.Stack}
	}
	dryRun := r.Msg.Confirm // despite its name
	// If no stack uses the secret, there is no release that could bring the value or be rolled back.
	if len(stacks) == 0 && value.Digest != old.Digest && !dryRun {
		value.Replaces = "" // the value that a rollback would return to
		if _, err := s.propose(ctx, &api.Command{Kind: &api.Command_PutSecret{PutSecret: value}}); err != nil {
			return nil, err
		}
	}
	// After an error, the stacks so far keep their releases. A new request with the same value skips them.
	for _, stack := range stacks {
		release, err := s.rotateIn(ctx, stack, value, dryRun)
		if err != nil {
			return nil, err
		}
		out.Releases = append(out.Releases, release)
	}
	return connect.NewResponse(out), nil
}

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
	value, err := s.drafts().Seal("", r.Msg.Name, r.Msg.Value)
	if err == nil {
		err = s.drafts().CheckUsers("", r.Msg.Name, r.Msg.Value)
	}
	if err != nil {
		return nil, s.draftError(err)
	}
	rotation, err := s.startRotation(ctx, value)
	// The loop may just have advanced the rotation that this one supersedes.
	for try := 1; hasLostRace(err) && try < maxStarts; try++ {
		rotation, err = s.startRotation(ctx, value)
	}
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&api.StartSecretRotationResponse{Rotation: withoutAddress(rotation)}), nil
}

// maxStarts is how often the start of a rotation is tried while the state changes under it.
const maxStarts = 3

// startRotation commits a new rotation, unless one to the same value is in progress, and returns it.
func (s *Server) startRotation(ctx context.Context, value *api.SecretValue) (*api.SecretRotation, error) {
	v, by := s.Store.View(), ca.From(ctx)
	if v.CurrentSecret("", value.Name) == nil {
		return nil, notFound(v, "secret", value.Name)
	}
	if running := rotate.InProgress(v, value); running != nil {
		return running, nil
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
	return follow(ctx, s, out, missing, nil, func(v state.View) *api.SecretRotationStatus {
		rotation := v.SecretRotation(r.Msg.Name)
		if rotation == nil {
			return nil
		}
		// follow calls this several times a second, so the status is only built again when the row has changed.
		if rotation.Generation != status.GetRotation().GetGeneration() {
			status = &api.SecretRotationStatus{
				Rotation: withoutAddress(rotation), Refusals: rotate.Planner{Key: s.Key}.Refusals(v, rotation),
			}
		}
		return status
	})
}

// withoutAddress returns a rotation without its operator's address, which only admins may read, in the audit log.
func withoutAddress(r *api.SecretRotation) *api.SecretRotation {
	r = proto.CloneOf(r)
	r.From = ""
	return r
}

// findSecret returns the current value of a secret: one of the cluster by its name, or one of a stack by
// stack/name, or by the name alone if no other has it.
func findSecret(v state.View, name string) (*api.SecretValue, error) {
	if stack, own, ok := strings.Cut(name, "/"); ok {
		if s := v.CurrentSecret(stack, own); s != nil && stack != "" {
			return s, nil
		}
		if note := draft.UnappliedSecret(v, name); note != "" {
			return nil, connect.NewError(connect.CodeNotFound, errors.New(note))
		}
		return nil, notFound(v, "secret", name)
	}
	if s := v.CurrentSecret("", name); s != nil {
		return s, nil
	}
	var found []*api.SecretValue
	var names []string
	for _, s := range v.Secrets() {
		if s.Current && s.Name == name {
			found = append(found, s)
			names = append(names, state.SecretID(s.Stack, s.Name))
		}
	}
	switch len(found) {
	case 0:
		return nil, notFound(v, "secret", name)
	case 1:
		return found[0], nil
	}
	return nil, invalid("several stacks have a secret %q: name one of %s", name, strings.Join(names, ", "))
}

// newSecretValue returns the value that a request gives to a secret: an earlier one that it names by its digest, the
// one that it contains, or else a generated one.
func (s *Server) newSecretValue(
	v state.View, old *api.SecretValue, r *api.RotateSecretRequest,
) (*api.SecretValue, error) {
	var value *api.SecretValue
	var err error
	switch {
	case r.Digest != "":
		for _, kept := range v.SecretValues(old.Stack, old.Name) {
			if kept.Digest == r.Digest {
				value = &api.SecretValue{Stack: old.Stack, Name: old.Name, Digest: kept.Digest, Sealed: kept.Sealed}
			}
		}
		if value == nil {
			return nil, connect.NewError(connect.CodeNotFound,
				fmt.Errorf("secret %q has no value %q any more", old.Name, r.Digest))
		}
	case len(r.Value) > 0:
		value, err = s.drafts().Seal(old.Stack, old.Name, r.Value)
		if err == nil && old.Stack == "" { // all of its stacks are checked before the first one is released
			err = s.drafts().CheckUsers("", old.Name, r.Value)
		}
	default:
		declared := draft.RunningSecret(v, old.Stack, old.Name)
		if declared.GetGenerate() == 0 {
			return nil, invalid("the value of secret %q was not generated: give the new one with --from FILE, "+
				"or --from - for standard input", old.Name)
		}
		value, err = s.drafts().Generate(old.Stack, declared)
	}
	if err != nil {
		return nil, s.draftError(err)
	}
	if value.Digest != old.Digest {
		value.Replaces = old.Digest // a rollback of the release makes that value current again
	}
	return value, nil
}

// rotateIn releases a stack with another value of a secret, or returns what that would change.
func (s *Server) rotateIn(
	ctx context.Context, stack string, value *api.SecretValue, dryRun bool,
) (*api.ApplyResponse, error) {
	d, err := s.drafts().Rotate(ctx, stack, value)
	if err != nil {
		return nil, s.draftError(err)
	}
	if dryRun {
		out := unconfirmed(d)
		out.Stopped = d.KeepStopped
		return out, nil
	}
	// The stack has the value already. Nothing is committed even if its newest release has failed, because trying that
	// again is left to `orch run`.
	if len(d.Changes) == 0 {
		return &api.ApplyResponse{Stack: stack, Release: d.Base, Stopped: d.KeepStopped}, nil
	}
	out, err := s.commit(ctx, d)
	if err != nil {
		return nil, err
	}
	return out.Msg, nil
}
