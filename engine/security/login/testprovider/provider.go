// Package testprovider is an OpenID Connect provider for tests, with a mode for each provider in the manual. It has the
// authorization code flow with PKCE and a userinfo endpoint. A Provider is safe for concurrent use. CI is the issuer of
// the tokens of GitHub Actions or GitLab CI.
package testprovider

import (
	"cmp"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/coreos/go-oidc/v3/oidc/oidctest"
	"golang.org/x/oauth2"
)

// Account is a user of a provider.
type Account struct {
	ID, Username, Email string
	Unverified          bool     // the provider hasn't verified Email
	Groups              []string // with direct membership; a subgroup is "parent/child"
	Inherited           []string // GitLab: groups with membership through an ancestor
	Roles               []string // Entra ID: app roles
	Domain              string   // Google: the Workspace domain; empty for a private account
}

// Client is what an admin has registered at a provider.
type Client struct {
	ID, Secret string // a public client has no secret
	Redirects  []string
	Claims     []string // optional claims that the admin has switched on
}

// Provider serves one client. Set its exported fields before the first request.
type Provider struct {
	Mode   Mode
	Issuer string
	Client Client

	mu       sync.Mutex
	account  Account
	codes    map[string]grant
	userinfo map[string]claims // by access token
}

type grant struct {
	account Account
	request url.Values
}

type claims = map[string]any

var key = sync.OnceValue(func() *rsa.PrivateKey {
	k, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		panic(err)
	}
	return k
})

// Start serves a provider on a loopback address, which becomes its issuer, until the returned function is called.
func (p *Provider) Start() (stop func()) {
	s := httptest.NewUnstartedServer(p)
	p.Issuer = "http://" + s.Listener.Addr().String()
	s.Start()
	return s.Close
}

// RoundTrip answers a request in memory, so a test can use the real provider's issuer without any network traffic.
func (p *Provider) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	p.ServeHTTP(w, r.Clone(r.Context()))
	return w.Result(), nil
}

// SignIn sets the account with which browsers are signed in.
func (p *Provider) SignIn(a Account) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.account = a
}

// ServeHTTP serves the endpoints of the provider.
func (p *Provider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.codes == nil {
		p.codes, p.userinfo = map[string]grant{}, map[string]claims{}
	}
	switch path.Base(r.URL.Path) {
	case "openid-configuration":
		reply(w, http.StatusOK, claims{
			"issuer": p.Issuer, "authorization_endpoint": p.Issuer + "/authorize", "jwks_uri": p.Issuer + "/keys",
			"token_endpoint": p.Issuer + "/token", "userinfo_endpoint": p.Issuer + "/userinfo",
			"scopes_supported": p.Mode.scopes, "id_token_signing_alg_values_supported": []string{oidc.RS256},
		})
	case "keys":
		serveKeys(w)
	case "authorize":
		p.authorize(w, r)
	case "token":
		p.token(w, r)
	case "userinfo":
		if info, ok := p.userinfo[strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")]; ok {
			reply(w, http.StatusOK, info)
		} else {
			reply(w, http.StatusUnauthorized, claims{"error": "invalid_token"})
		}
	default:
		http.NotFound(w, r)
	}
}

func (p *Provider) authorize(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	if query.Get("client_id") != p.Client.ID || !p.isRegistered(query.Get("redirect_uri")) {
		http.Error(w, "the client or its redirect URI is not registered", http.StatusBadRequest)
		return
	}
	back := url.Values{"state": {query.Get("state")}}
	isUnknown := func(scope string) bool { return !slices.Contains(p.Mode.scopes, scope) }
	if slices.ContainsFunc(strings.Fields(query.Get("scope")), isUnknown) {
		back.Set("error", "invalid_scope")
	} else {
		back.Set("code", rand.Text())
		p.codes[back.Get("code")] = grant{p.account, query}
	}
	http.Redirect(w, r, query.Get("redirect_uri")+"?"+back.Encode(), http.StatusFound)
}

func (p *Provider) isRegistered(redirect string) bool {
	if slices.Contains(p.Client.Redirects, redirect) {
		return true
	}
	u, err := url.Parse(redirect)
	if err != nil || !slices.Contains(p.Mode.anyPort, u.Hostname()) {
		return false
	}
	u.Host = u.Hostname()
	return p.Mode.anyPath || slices.Contains(p.Client.Redirects, u.String())
}

func (p *Provider) token(w http.ResponseWriter, r *http.Request) {
	id, secret, _ := r.BasicAuth()
	id, secret = cmp.Or(id, r.FormValue("client_id")), cmp.Or(secret, r.FormValue("client_secret"))
	if id != p.Client.ID || secret != p.Client.Secret {
		reply(w, http.StatusUnauthorized, claims{"error": "invalid_client"})
		return
	}
	g, ok := p.codes[r.FormValue("code")]
	delete(p.codes, r.FormValue("code"))
	if !ok || r.FormValue("redirect_uri") != g.request.Get("redirect_uri") ||
		oauth2.S256ChallengeFromVerifier(r.FormValue("code_verifier")) != g.request.Get("code_challenge") {
		reply(w, http.StatusBadRequest, claims{"error": "invalid_grant"})
		return
	}
	access, now := rand.Text(), time.Now()
	token, info := p.Mode.claims(g.account, p.Client.Claims, strings.Fields(g.request.Get("scope")))
	maps.Copy(token, claims{
		"iss": p.Issuer, "aud": p.Client.ID, "sub": g.account.ID, "nonce": g.request.Get("nonce"),
		"iat": now.Unix(), "exp": now.Add(time.Hour).Unix(),
	})
	if p.Mode.atHash {
		sum := sha256.Sum256([]byte(access)) // at_hash is its left half (OpenID Connect Core 1.0, 3.1.3.6)
		token["at_hash"] = base64.RawURLEncoding.EncodeToString(sum[:len(sum)/2])
	}
	info["sub"] = g.account.ID
	p.userinfo[access] = info
	payload, _ := json.Marshal(token) // texts, numbers and lists of them
	reply(w, http.StatusOK, claims{
		"token_type": "Bearer", "access_token": access,
		"id_token": oidctest.SignIDToken(key(), "1", oidc.RS256, string(payload)),
	})
}

func serveKeys(w http.ResponseWriter) {
	keys := oidctest.Server{PublicKeys: []oidctest.PublicKey{{PublicKey: key().Public(), KeyID: "1"}}}
	keys.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/keys", nil))
}

func reply(w http.ResponseWriter, status int, body claims) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // the client has gone
}
