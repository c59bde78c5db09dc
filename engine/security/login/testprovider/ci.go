package testprovider

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/coreos/go-oidc/v3/oidc/oidctest"
)

// CI is the issuer of a CI system's tokens, on a loopback address.
type CI struct {
	Issuer   string
	KeysURL  string       // the jwks_uri; change it before the first request
	Requests atomic.Int64 // that it has received

	job  func() claims
	life time.Duration
	jobs sync.Map // what each job changes of the claims, by its request token
}

// GitHubActions starts GitHub's issuer; the default job is a push to main of repository 74. The claims come
// from https://docs.github.com/actions/reference/security/oidc, with the types and the lifetime of the example token in
// https://docs.github.com/actions/concepts/security/openid-connect: all ids are strings.
func GitHubActions() (ci *CI, stop func()) {
	return startCI("/.well-known/jwks", 5*time.Minute, func() claims {
		return claims{
			"sub": "repo:acme/shop:ref:refs/heads/main", "repository": "acme/shop", "repository_id": "74",
			"repository_owner": "acme", "repository_owner_id": "65", "repository_visibility": "private",
			"ref": "refs/heads/main", "ref_type": "branch", "head_ref": "", "base_ref": "", "sha": Commit,
			"event_name": "push", "actor": "ann", "actor_id": "12", "run_id": "9001", "run_number": "10",
			"run_attempt": "1", "runner_environment": "github-hosted", "workflow": "deploy",
			"workflow_ref": "acme/shop/.github/workflows/deploy.yml@refs/heads/main", "workflow_sha": Commit,
		}
	})
}

// GitLabCI starts a GitLab instance's issuer; the default job is a push to main of project 20. The claims come
// from doc/ci/secrets/id_token_authentication.md and lib/gitlab/ci/jwt.rb in gitlabhq/gitlabhq: runner_id is a number,
// other ids and the booleans are strings, and a token lasts as long as its job may.
func GitLabCI() (ci *CI, stop func()) {
	return startCI("/oauth/discovery/keys", time.Hour, func() claims {
		return claims{
			"sub": "project_path:acme/shop:ref_type:branch:ref:main", "project_id": "20", "project_path": "acme/shop",
			"namespace_id": "72", "namespace_path": "acme", "job_project_id": "20", "job_project_path": "acme/shop",
			"user_id": "1", "user_login": "ann", "user_email": "ann@example.com", "groups_direct": []string{"acme"},
			"pipeline_id": "574", "pipeline_source": "push", "job_id": "302", "sha": Commit,
			"ref": "main", "ref_type": "branch", "ref_path": "refs/heads/main", "ref_protected": "true",
			"runner_id": 1, "runner_environment": "self-hosted",
		}
	})
}

// Commit is the commit of the default jobs.
const Commit = "5c1e0b7a9d3f4e6a8b2c7d1f0e9a3b5c7d9e1f20"

func startCI(keysPath string, life time.Duration, job func() claims) (*CI, func()) {
	ci, mux := &CI{job: job, life: life}, http.NewServeMux()
	mux.HandleFunc("GET /.well-known/openid-configuration", func(w http.ResponseWriter, _ *http.Request) {
		reply(w, http.StatusOK, claims{
			"issuer": ci.Issuer, "jwks_uri": ci.KeysURL, "id_token_signing_alg_values_supported": []string{oidc.RS256},
		})
	})
	mux.HandleFunc("GET "+keysPath, func(w http.ResponseWriter, _ *http.Request) { serveKeys(w) })
	mux.HandleFunc("GET /idtoken", ci.serveToken)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ci.Requests.Add(1)
		mux.ServeHTTP(w, r)
	}))
	ci.Issuer, ci.KeysURL = s.URL, s.URL+keysPath
	return ci, s.Close
}

// Token returns a new token of the default job with some claims changed. A nil value removes a claim.
func (ci *CI) Token(audience string, changed map[string]any) string {
	token, now := ci.job(), time.Now()
	maps.Copy(token, claims{
		"iss": ci.Issuer, "aud": audience, "jti": rand.Text(),
		"iat": now.Unix(), "nbf": now.Unix() - 5, "exp": now.Add(ci.life).Unix(),
	})
	maps.Copy(token, changed)
	maps.DeleteFunc(token, func(_ string, value any) bool { return value == nil })
	payload, _ := json.Marshal(token) // texts, numbers and lists of them
	return oidctest.SignIDToken(key(), "1", oidc.RS256, string(payload))
}

// ActionsEnv returns the variables with which a job of GitHub Actions requests tokens that have some claims changed.
// The protocol follows packages/core/src/oidc-utils.ts in actions/toolkit: the URL already has a query.
func (ci *CI) ActionsEnv(changed map[string]any) []string {
	secret := rand.Text()
	ci.jobs.Store(secret, changed)
	return []string{
		"ACTIONS_ID_TOKEN_REQUEST_URL=" + ci.Issuer + "/idtoken?api-version=2.0",
		"ACTIONS_ID_TOKEN_REQUEST_TOKEN=" + secret,
	}
}

func (ci *CI) serveToken(w http.ResponseWriter, r *http.Request) {
	changed, ok := ci.jobs.Load(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "))
	if !ok || r.FormValue("api-version") != "2.0" {
		http.Error(w, "unknown job", http.StatusUnauthorized)
		return
	}
	audience := cmp.Or(r.FormValue("audience"), "https://github.com/acme")
	reply(w, http.StatusOK, claims{"value": ci.Token(audience, changed.(claims))})
}
