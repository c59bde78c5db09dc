package deploy

import (
	"context"
	"maps"
	"slices"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/cmd/internal/clients"
	"orch/cmd/orch/language"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/playbooks/compose"
	"orch/playbooks/eval"
)

// secretStore is a cluster with secrets whose digests are their values.
type secretStore struct {
	clients.Cluster
	values map[string]*api.SecretValue // by [STACK/]NAME
}

func (s secretStore) ListSecrets(
	context.Context, *connect.Request[api.ListSecretsRequest],
) (*connect.Response[api.ListSecretsResponse], error) {
	return connect.NewResponse(&api.ListSecretsResponse{Secrets: slices.Collect(maps.Values(s.values))}), nil
}

func (s secretStore) RotateSecret(
	_ context.Context, r *connect.Request[api.RotateSecretRequest],
) (*connect.Response[api.RotateSecretResponse], error) {
	old := s.values[r.Msg.Name]
	return connect.NewResponse(&api.RotateSecretResponse{Digest: string(r.Msg.Value), Replaced: old.Digest}), nil
}

// An earlier version of orch has made the project's password an external secret, and the stack now has its own value.
func TestAComposeFileDoesNotReplaceAStacksOwnValue(t *testing.T) {
	cluster := &api.SecretValue{Name: "shop-key", Digest: "production", Current: true}
	own := &api.SecretValue{Name: "shop-key", Stack: "shop", Digest: "staging", Current: true, External: true}
	for _, values := range []map[string]*api.SecretValue{
		{"shop-key": cluster, "shop/shop-key": own}, {"shop/shop-key": own},
	} {
		for inFile, isSame := range map[string]bool{"production": false, "staging": true} {
			target := compose.Target{Stack: &api.StackSpec{Name: "shop"}}
			require.NoError(t, addSecrets(t.Context(), secretStore{values: values}, &target, "shop", []compose.Secret{
				{Name: "KEY", Own: true, Known: true, Value: inFile, Origin: compose.SecretOrigin{Name: "shop-key"}},
			}))
			require.Equal(t, map[string]bool{"shop-key": isSame}, target.Secrets, inFile)
		}
	}
}

// oneStack is a cluster with one successful release.
type oneStack struct {
	clients.Cluster
	stack *api.StackSpec
}

func (c oneStack) ListReleases(
	_ context.Context, r *connect.Request[api.ListReleasesRequest],
) (*connect.Response[api.ListReleasesResponse], error) {
	if r.Msg.Stack != c.stack.Name {
		return nil, connect.NewError(connect.CodeNotFound, nil)
	}
	releases := []*api.Release{{Spec: c.stack, Outcome: api.OutcomeSucceeded}}
	return connect.NewResponse(&api.ListReleasesResponse{Releases: releases}), nil
}

func TestReleasesOfAnotherProjectAreIgnored(t *testing.T) {
	other := &api.StackSpec{Name: "app", Labels: map[string]string{spec.ComposeLabel: "app"}}
	r := &language.Evaluated{
		Result: &eval.Result{Spec: &api.StackSpec{Name: "shop"}}, Projects: language.Projects{FormerName: "app"},
	}
	var target compose.Target
	require.NoError(t, findDeployedStack(t.Context(), oneStack{stack: other}, &target, r))
	require.Zero(t, target)
}
