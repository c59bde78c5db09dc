package clusterapi

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/control/rotate"
	"orch/engine/state"
)

// RotateSecret gives a secret another value, and releases the stacks that use it. If the release that
// brings the value is rolled back, the earlier one is current again. Unlike StartSecretRotation, it commits all
// releases at once, and doesn't wait for their outcomes.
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
	if originOf(old) == cameWithRelease && len(stacks) == 0 {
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
	if originOf(old) == setForStack {
		markAsSetForStack(ctx, v, value)
	}
	out := &api.RotateSecretResponse{Digest: value.Digest, Replaced: old.Digest}
	if r.Msg.Stack != "" { // only this one of its stacks gets the value now
		if !slices.Contains(stacks, r.Msg.Stack) {
			return nil, invalid("stack %q doesn't use secret %q", r.Msg.Stack, old.Name)
		}
		stacks = []string{r.Msg.Stack}
	}
	dryRun := isDryRun(r.Msg)
	isNewValue := value.Digest != old.Digest
	if len(stacks) == 0 { // no release could bring the value, so it is stored by itself
		if isNewValue && !dryRun {
			_, err = s.propose(ctx, &api.Command{Kind: &api.Command_PutSecret{PutSecret: value}})
		}
		return respond(out, err)
	}
	if isNewValue {
		value.Replaces = old.Digest // a rollback of the release makes that value current again
	}
	// A digest is how an older client takes a failed rotation back, which must not be refused.
	if !dryRun && r.Msg.Digest == "" {
		if err := s.drafts().CheckRotation(ctx, stacks, value, r.Msg.Accept); err != nil {
			return nil, s.draftError(err)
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

// findSecret returns the current value of a secret: one of the cluster by its name, or one of a stack by
// stack/name, or by the name alone if no other has it.
func findSecret(v state.View, name string) (*api.SecretValue, error) {
	if stack, own, ok := strings.Cut(name, "/"); ok {
		if s := v.CurrentSecret(stack, own); s != nil && stack != "" {
			return s, nil
		}
		if isLegacySecret(v, name) {
			return nil, connect.NewError(connect.CodeNotFound, errors.New(draft.LegacySecretAdvice(v, name)))
		}
		return nil, notFound(v, "secret", name)
	}
	if s := v.CurrentSecret(wholeCluster, name); s != nil {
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
		// A draft only checks the routes of its own stack. For the cluster's secret, a later stack must not refuse the
		// value after the first has been released.
		if err == nil && originOf(old) == setForCluster {
			err = s.drafts().CheckUsers(wholeCluster, old.Name, r.Value)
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
		out := previewOf(d)
		out.Stopped = d.KeepStopped
		out.Warnings = d.Warnings
		return out, nil
	}
	// The stack has the value already. Nothing is committed even if its newest release has failed, because trying that
	// again is left to `orch deploy`.
	if len(d.Changes) == 0 {
		return &api.ApplyResponse{Stack: stack, Release: d.Base, Stopped: d.KeepStopped}, nil
	}
	out, err := s.commit(ctx, d)
	if err != nil {
		return nil, err
	}
	return out.Msg, nil
}
