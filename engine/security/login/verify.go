package login

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"orch/engine/api"
)

// providerTimeout limits a request to the provider. It is well below the time that `orch login` waits, so that the
// operator gets to see the reason.
const providerTimeout = 10 * time.Second

// WithTimeouts returns a context in which each request to the provider has a time limit. A deadline wouldn't do that,
// because the library fetches the provider's keys in the background.
func WithTimeouts(ctx context.Context) context.Context {
	return oidc.ClientContext(ctx, &http.Client{Timeout: providerTimeout})
}

// Discover reads the configuration of a provider.
func Discover(ctx context.Context, issuer string) (*oidc.Provider, error) {
	provider, err := oidc.NewProvider(ctx, issuer)
	if other := new(oidc.IssuerMismatchError); errors.As(err, &other) {
		return nil, fmt.Errorf("the provider's issuer is %q, not %q: an admin has to correct --issuer of "+
			"`orch cluster login set`", other.Discovered, issuer)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot reach the provider %s: %w", issuer, err)
	}
	return provider, nil
}

// Verify returns the user that the tokens of a request are for. The ID token has to be issued for the cluster and to
// have the nonce. All claims come from the provider: signed in the ID token, or fetched from its userinfo endpoint.
// The nonce is the digest of the client's key, so a stolen token can't be used with another key.
func Verify(ctx context.Context, s *api.LoginSettings, r *api.LoginRequest, nonce string) (*User, error) {
	provider, err := Discover(ctx, s.Issuer)
	if err != nil {
		return nil, err
	}
	t, err := provider.Verifier(&oidc.Config{ClientID: s.ClientId}).Verify(ctx, r.IdToken)
	if err != nil {
		return nil, fmt.Errorf("the provider's token is invalid: %w", err)
	}
	if t.Nonce != nonce {
		return nil, errors.New("the provider's token is for somebody else's key")
	}
	var from sources
	if err := t.Claims(&from.token); err != nil {
		return nil, fmt.Errorf("the provider's token is invalid: %w", err)
	}
	// Some providers, such as Okta, only have the groups and email_verified in userinfo. A failure to fetch that is no
	// error here: Admit refuses the login if the role depends on it.
	hasAllClaims := from.token.emailVerification() != notStated && from.token[groupsClaim(s)] != nil
	if hasAllClaims || provider.UserInfoEndpoint() == "" {
		return from.user(s), nil
	}
	if r.AccessToken == "" {
		from.noAccessToken = true
	} else {
		from.userinfo, from.userinfoErr = userinfo(ctx, provider, t, r.AccessToken)
	}
	return from.user(s), nil
}

// userinfo fetches the claims of an ID token's user. The client chooses the access token, so it has to be that user's,
// and the one that was issued with the ID token if that has its hash (OpenID Connect Core 1.0, 5.3.2 and 3.1.3.8).
func userinfo(ctx context.Context, provider *oidc.Provider, t *oidc.IDToken, accessToken string) (claims, error) {
	if t.AccessTokenHash != "" && t.VerifyAccessToken(accessToken) != nil {
		return nil, errors.New("the access token was not issued with the ID token")
	}
	ctx, cancel := context.WithTimeout(ctx, providerTimeout)
	defer cancel()
	info, err := provider.UserInfo(ctx, oauth2.StaticTokenSource(&oauth2.Token{AccessToken: accessToken}))
	if err != nil {
		return nil, err
	}
	if info.Subject != t.Subject {
		return nil, errors.New("the access token belongs to another user")
	}
	var c claims
	if err := info.Claims(&c); err != nil {
		return nil, err
	}
	return c, nil
}
