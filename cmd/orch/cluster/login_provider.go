package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/engine/security/login"
)

// providerTimeout is how long a provider may take to answer.
const providerTimeout = 30 * time.Second

// providerLogin is a login at a provider (OpenID Connect Core 1.0, authorization code flow, with PKCE). The nonce binds
// the ID token to a new key.
type providerLogin struct {
	address  string // that the browser has to open
	key, csr []byte
	config   oauth2.Config
	verifier string
}

// startLogin starts a login after which the provider sends the browser to redirect, with state.
func startLogin(ctx context.Context, s *api.LoginSettings, redirect, state string) (*providerLogin, error) {
	ctx, cancel := context.WithTimeout(ctx, providerTimeout)
	defer cancel()
	provider, err := login.Discover(ctx, s.Issuer)
	if err != nil {
		return nil, err
	}
	l := &providerLogin{verifier: oauth2.GenerateVerifier(), config: oauth2.Config{
		ClientID: s.ClientId, ClientSecret: s.ClientSecret, Endpoint: provider.Endpoint(),
		RedirectURL: redirect, Scopes: scopes(provider),
	}}
	if l.key, l.csr, err = clients.NewKey(); err != nil {
		return nil, err
	}
	_, digest, err := ca.ParseRequest(l.csr)
	l.address = l.config.AuthCodeURL(state, oidc.Nonce(digest), oauth2.S256ChallengeOption(l.verifier))
	return l, err
}

// finish returns the credentials for l.key, given the query that the browser has come back with.
func (l *providerLogin) finish(
	ctx context.Context, cluster clients.Cluster, back url.Values,
) (*api.OperatorCredentials, error) {
	if back.Get("code") == "" {
		return nil, fmt.Errorf("the provider refused: %s %s", back.Get("error"), back.Get("error_description"))
	}
	ctx, cancel := context.WithTimeout(ctx, providerTimeout)
	defer cancel()
	t, err := l.config.Exchange(ctx, back.Get("code"), oauth2.VerifierOption(l.verifier))
	if errors.Is(err, context.DeadlineExceeded) {
		return nil, fmt.Errorf("the provider did not respond within %s; try again", providerTimeout)
	} else if err != nil {
		return nil, fmt.Errorf("the provider refused: %w", err)
	}
	token, ok := t.Extra("id_token").(string)
	if !ok {
		return nil, errors.New("the provider sent no ID token: it has to support OpenID Connect")
	}
	request := &api.LoginRequest{IdToken: token, AccessToken: t.AccessToken, Csr: l.csr}
	return clients.Call(ctx, cluster.Login, request)
}

// scopes returns what to ask a provider for. Some know the groups only if they are asked for, others refuse unknown
// scopes.
func scopes(p *oidc.Provider) []string {
	all := []string{oidc.ScopeOpenID, "profile", "email"}
	var known struct {
		Scopes []string `json:"scopes_supported"`
	}
	if err := p.Claims(&known); err == nil && slices.Contains(known.Scopes, "groups") {
		all = append(all, "groups")
	}
	return all
}
