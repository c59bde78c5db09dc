package clusterapi

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/state"
)

// PutSecret creates a cluster-wide secret or a stack's own value of one, or replaces the value.
func (s *Server) PutSecret(
	ctx context.Context, r *connect.Request[api.PutSecretRequest],
) (*connect.Response[api.PutSecretResponse], error) {
	m, v := r.Msg, s.Store.View()
	stack, name, err := s.authorizeSecretName(ctx, v, m.Name)
	if err != nil {
		return nil, err
	}
	if m.Name == "" || len(m.Value) == 0 {
		return nil, invalid("a secret needs a name and a value")
	}
	value, err := s.drafts().Seal(stack, name, m.Value)
	if err != nil {
		return nil, s.draftError(err)
	}
	if err := s.mayPutSecret(ctx, v, value, m); err != nil {
		return nil, err
	}
	if stack != wholeCluster {
		markAsSetForStack(ctx, v, value)
	}
	// If a route takes its users and passwords from this secret, the new value has to be a valid list of them.
	if err := s.drafts().CheckUsers(stack, name, m.Value); err != nil {
		return nil, s.draftError(err)
	}
	if _, err := s.propose(ctx, &api.Command{Kind: &api.Command_PutSecret{PutSecret: value}}); err != nil {
		return nil, err
	}
	note := createdNote(s.Store.View(), value)
	return connect.NewResponse(&api.PutSecretResponse{Digest: value.Digest, Note: note}), nil
}

// mayPutSecret returns an error if the caller can't give a secret a value.
func (s *Server) mayPutSecret(
	ctx context.Context, v state.View, value *api.SecretValue, r *api.PutSecretRequest,
) error {
	stack, name := value.Stack, value.Name
	if denied := mayChangeOwnSecret(ctx, v, stack, name); denied != nil {
		// If the value can't be overwritten anyway, that is the better error, because no grant would help.
		if err := checkOverwrite(v, stack, name, r); err != nil {
			return err
		}
		return denied
	}
	// CheckFixed refuses to change a secret that is declared with rotate = False. It accepts the current value, so a
	// caller who is denied must not get here: it could test guesses.
	if err := draft.CheckFixed(v, stack, name, value.Digest); err != nil {
		return s.draftError(err)
	}
	return checkOverwrite(v, stack, name, r)
}

// ListSecrets returns a row for each stored value of a secret, without its content. The current value of each secret
// comes first, and then the others from newest to oldest.
func (s *Server) ListSecrets(
	ctx context.Context, _ *connect.Request[api.ListSecretsRequest],
) (*connect.Response[api.ListSecretsResponse], error) {
	v, out := s.Store.View(), &api.ListSecretsResponse{}
	users := listedSecretUsers(v)
	for _, sec := range v.Secrets() {
		sec = proto.CloneOf(sec)
		sec.Sealed = nil
		sec.Services = users[sec.Digest]
		if sec.Current {
			sec.Note = unusedValueNote(v, sec)
			sec.Webhooks = webhooksUsing(v, sec)
		}
		out.Secrets = append(out.Secrets, sec)
	}
	slices.SortStableFunc(out.Secrets, compareSecrets)
	return connect.NewResponse(out), nil
}

// listedSecretUsers returns the ids of the services that use each value, by its digest. That includes services for
// which an unfinished release needs a secret. During a rotation, a service only counts for the values that it has.
func listedSecretUsers(v state.View) map[string][]string {
	users, pending := v.SecretUsers(), v.PendingSecretUsers()
	for _, sec := range v.Secrets() {
		for _, id := range pending[sec.Digest] {
			listsService := func(value *api.SecretValue) bool { return slices.Contains(users[value.Digest], id) }
			if !slices.ContainsFunc(v.SecretValues(sec.Stack, sec.Name), listsService) {
				users[sec.Digest] = append(users[sec.Digest], id)
			}
		}
	}
	return users
}

// webhooksUsing returns the names of the webhooks that read their URL from a secret.
func webhooksUsing(v state.View, sec *api.SecretValue) (names []string) {
	for _, h := range v.Webhooks() {
		if h.Secret == state.SecretID(sec.Stack, sec.Name) {
			names = append(names, h.Name)
		}
	}
	return names
}

func compareSecrets(a, b *api.SecretValue) int {
	if byName := cmp.Or(strings.Compare(a.Stack, b.Stack), strings.Compare(a.Name, b.Name)); byName != 0 {
		return byName
	}
	switch {
	case a.Current && !b.Current:
		return -1
	case b.Current && !a.Current:
		return 1
	}
	return b.CreatedAt.AsTime().Compare(a.CreatedAt.AsTime())
}

// RemoveSecret deletes a cluster-wide secret, or a stack's own value of one.
func (s *Server) RemoveSecret(
	ctx context.Context, r *connect.Request[api.RemoveSecretRequest],
) (*connect.Response[api.RemoveSecretResponse], error) {
	v := s.Store.View()
	stack, name, err := s.authorizeSecretName(ctx, v, r.Msg.Name)
	if err != nil {
		return nil, err
	}
	old := v.CurrentSecret(stack, name)
	if old == nil {
		return nil, notFound(v, "secret", r.Msg.Name)
	}
	if originOf(old) == cameWithRelease {
		return nil, connect.NewError(connect.CodeNotFound, fmt.Errorf("there is no secret %q to remove: that value "+
			"belongs to the stack's releases and volumes, and is deleted with the last one that needs it", r.Msg.Name))
	}
	if err := mayChangeOwnSecret(ctx, v, stack, name); err != nil {
		return nil, err
	}
	remove, err := secretRemoval(v, stack, name, r.Msg)
	if err != nil {
		return nil, s.draftError(err)
	}
	if _, err := s.propose(ctx, &api.Command{Kind: &api.Command_RemoveSecret{RemoveSecret: remove}}); err != nil {
		return nil, err
	}
	return connect.NewResponse(&api.RemoveSecretResponse{Note: removedNote(v, stack, name)}), nil
}

// secretRemoval returns the command that removes a value. Unless it has Force, Apply refuses it for a value in use.
func secretRemoval(v state.View, stack, name string, r *api.RemoveSecretRequest) (*api.RemoveSecret, error) {
	id := state.SecretID(stack, name)
	// An operator has set the value, but the running playbook declares the secret without `external`. The stack then
	// keeps the value as its playbook's, so no task loses anything.
	if isPlaybookSecret(v, stack, name) {
		return &api.RemoveSecret{Id: id, Force: true}, nil
	}
	const noDigest = "" // rotate = False forbids a removal like any other change
	if err := draft.CheckFixed(v, stack, name, noDigest); err != nil {
		return nil, err
	}
	// --force lets a stack return to the cluster's value. For the cluster's value, there is no such fallback.
	return &api.RemoveSecret{Id: id, Force: r.Force && stack != wholeCluster}, nil
}
