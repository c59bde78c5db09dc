package cilogin

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"

	"orch/engine/api"
)

// issuerTimeout is well below the time that `orch login` waits, so that the job's log shows the reason.
const issuerTimeout = 10 * time.Second

// Verify checks that the issuer of one of the rules has signed a token for the audience alone, and that the token is
// valid now. It contacts no other server than that issuer.
func Verify(ctx context.Context, rules []*api.CiRule, audience, raw string) (Token, error) {
	token, err := parse(raw)
	if err != nil {
		return Token{}, err
	}
	// The claims aren't verified yet. Without this check, anyone could make the leader contact any URL.
	issuer := token.Claims["iss"]
	if !slices.ContainsFunc(rules, func(r *api.CiRule) bool { return r.Issuer == issuer }) {
		return Token{}, fmt.Errorf("no trust rule is for the token's claim iss, %.200q: an admin can add one with "+
			"`orch cluster trust add --issuer`", issuer)
	}
	origin, err := url.Parse(issuer)
	if err != nil {
		return Token{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, issuerTimeout)
	defer cancel()
	client := &http.Client{Transport: onlyOrigin{origin}, Timeout: issuerTimeout}
	provider, err := oidc.NewProvider(oidc.ClientContext(ctx, client), issuer)
	if err != nil {
		return Token{}, fmt.Errorf("the cluster cannot read the configuration of the issuer %s: %w", issuer, err)
	}
	// The library would accept a token that has further audiences, so the audience is checked below instead.
	t, err := provider.Verifier(&oidc.Config{SkipClientIDCheck: true}).Verify(ctx, raw)
	var expired *oidc.TokenExpiredError
	switch {
	case errors.As(err, &expired):
		return Token{}, fmt.Errorf("the CI token expired at %s (claim exp)", expired.Expiry.UTC().Format(time.RFC3339))
	case err != nil:
		return Token{}, fmt.Errorf("cannot verify the CI token: %w", err)
	case !slices.Equal(t.Audience, []string{audience}): // a second audience could replay the token here
		return Token{}, fmt.Errorf("the token's claim aud is %q, but it must be only the ci_audience of this "+
			"cluster's login file", strings.Join(t.Audience, ", "))
	case token.Claims["jti"] == "":
		return Token{}, errors.New("the token lacks the claim jti, without which it could be used twice")
	}
	token.Expiry = t.Expiry
	return token, nil
}

// parse returns the claims of a JSON Web Token (RFC 7519) without verifying them.
func parse(raw string) (Token, error) {
	malformed := errors.New("the CI token is not a JSON Web Token")
	// Only the compact form may pass: the verifier would read another payload from a signature in JSON.
	parts := strings.Split(raw, ".")
	var decoded [3][]byte
	if len(parts) != len(decoded) {
		return Token{}, malformed
	}
	for i, part := range parts {
		var err error
		if decoded[i], err = base64.RawURLEncoding.DecodeString(part); err != nil {
			return Token{}, malformed
		}
	}
	var all map[string]any
	d := json.NewDecoder(bytes.NewReader(decoded[1]))
	d.UseNumber() // a float64 would round large ids
	if err := d.Decode(&all); err != nil {
		return Token{}, malformed
	}
	return tokenOf(all), nil
}

// tokenOf sorts decoded claims into scalars and lists. It drops objects, which no rule can match.
func tokenOf(all map[string]any) Token {
	t := Token{Claims: Claims{}, Lists: map[string][]string{}}
	for name, value := range all {
		if list, ok := value.([]any); ok {
			t.Lists[name] = nil // an empty list is still a list
			for _, element := range list {
				if isScalar(element) && element != "" { // an empty value must not match the pattern *
					t.Lists[name] = append(t.Lists[name], fmt.Sprint(element))
				}
			}
		} else if isScalar(value) {
			t.Claims[name] = fmt.Sprint(value)
		}
	}
	return t
}

func isScalar(value any) bool {
	switch value.(type) {
	case string, json.Number, bool:
		return true
	}
	return false
}

// onlyOrigin is a transport that refuses other servers, to which a redirect or the issuer's jwks_uri may lead.
type onlyOrigin struct{ origin *url.URL }

func (t onlyOrigin) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Scheme != t.origin.Scheme || r.URL.Host != t.origin.Host {
		return nil, fmt.Errorf("only the issuer's own host %s may be contacted", t.origin.Host)
	}
	return http.DefaultTransport.RoundTrip(r)
}

// Claims are the claims of a token that are strings, numbers or booleans, as text. GitLab sends some ids as numbers and
// others as strings.
type Claims map[string]string

// Token is a verified token.
type Token struct {
	Claims Claims
	// Lists are the claims that are lists, like GitLab's groups_direct. They can't identify a repository or a token.
	Lists  map[string][]string
	Expiry time.Time
}
