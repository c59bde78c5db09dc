package registryhttp

import (
	"net/http"

	"oras.land/oras-go/v2/registry/remote/auth"
)

// Client sends requests to a registry, and authenticates if the registry asks for that.
type Client struct {
	withLogin *auth.Client
	anonymous *auth.Client
}

// NewClient returns a client that sends its requests through base. credential may be nil.
func NewClient(base *http.Client, credential auth.CredentialFunc) *Client {
	// Each gets its own cache, because that doesn't tell a host's plain HTTP from its HTTPS.
	with := func(credential auth.CredentialFunc) *auth.Client {
		c := &auth.Client{Client: base, ClientID: "orch", Cache: auth.NewCache(), Credential: credential}
		c.SetUserAgent("orch")
		return c
	}
	return &Client{withLogin: with(credential), anonymous: with(nil)}
}

// Do sends a request. If a read is redirected to another registry that wants a token, which oras doesn't fetch, it gets
// an anonymous one: a login is only for the host that the user has named. Docker's containerd store does the same
// (github.com/moby/moby, authorizerFromAuthConfig in daemon/containerd/resolver.go).
func (c *Client) Do(request *http.Request) (*http.Response, error) {
	response, err := c.withLogin.Do(request)
	if err != nil {
		return nil, err
	}
	target := response.Request.URL
	isRead := request.Method == http.MethodGet || request.Method == http.MethodHead
	if response.StatusCode != http.StatusUnauthorized || target.Host == request.URL.Host || !isRead {
		return response, nil
	}
	response.Body.Close()
	redirected := request.Clone(request.Context())
	redirected.URL = target
	redirected.Host = target.Host
	redirected.Header.Del("Authorization")
	return c.anonymous.Do(redirected)
}
