package registrytest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// Auth is how a registry authenticates its clients.
type Auth int

// The kinds of authentication.
const (
	Open  Auth = iota
	Basic      // every request needs the password
	Token      // every request needs a bearer token; anonymous clients get none for repositories under private/
	// GHCR is like Token, but refuses a wrong or expired password with 403 and "denied", as ghcr.io does
	// (github.com/akuity/kargo/pull/778, github.com/stefanprodan/timoni/issues/289).
	GHCR
)

// The credentials that a registry accepts.
const (
	User          = "user"
	Password      = "secret"
	IdentityToken = "refresh-token" // accepted instead of the password where Auth is Token
)

const (
	tokenPath = "/token"
	service   = "registrytest"
)

// authorize reports whether a request may read a repository. If not, it responds with a challenge.
func (r *Registry) authorize(w http.ResponseWriter, req *http.Request, repository string) bool {
	challenge := fmt.Sprintf("Basic realm=%q", service)
	switch r.auth {
	case Open:
		return true
	case Basic:
		if user, password, _ := req.BasicAuth(); user == User && password == Password {
			return true
		}
	case Token, GHCR:
		scope := "repository:" + repository + ":pull"
		token, hasToken := strings.CutPrefix(req.Header.Get("Authorization"), "Bearer ")
		if hasToken && (repository == "" || slices.Contains(strings.Split(token, "+"), scope)) {
			return true
		}
		challenge = fmt.Sprintf("Bearer realm=%q,service=%q", r.server.URL+tokenPath, service)
		if repository != "" {
			challenge += fmt.Sprintf(",scope=%q", scope)
		}
		if hasToken {
			challenge += `,error="insufficient_scope"`
		}
	}
	w.Header().Set("WWW-Authenticate", challenge)
	fail(w, http.StatusUnauthorized, "UNAUTHORIZED", "authentication required")
	return false
}

// issueToken responds with a token that lists those of the requested scopes that the client may use. Wrong credentials
// are an error; a scope that is not granted is only left out.
func (r *Registry) issueToken(w http.ResponseWriter, req *http.Request) {
	user, password, hasLogin := req.BasicAuth()
	isValid := user == User && password == Password
	field := "token"
	if req.Method == http.MethodPost { // OAuth 2
		field = "access_token"
		hasLogin = true
		isValid = hasValidGrant(req)
	}
	hasWrongLogin := hasLogin && !isValid
	if hasWrongLogin && r.auth == GHCR {
		fail(w, http.StatusForbidden, "DENIED", "denied")
		return
	}
	if req.FormValue("service") != service || hasWrongLogin {
		fail(w, http.StatusUnauthorized, "UNAUTHORIZED", "incorrect username or password")
		return
	}
	granted := []string{"token"}
	for scope := range strings.FieldsSeq(strings.Join(req.Form["scope"], " ")) {
		if hasLogin || !strings.HasPrefix(scope, "repository:private/") {
			granted = append(granted, scope)
		}
	}
	w.Header().Set("Content-Type", "application/json")
	json.NewEncoder(w).Encode(object{field: strings.Join(granted, "+"), "expires_in": 300})
}

// hasValidGrant reports whether an OAuth 2 request has the right credentials.
func hasValidGrant(req *http.Request) bool {
	switch req.FormValue("grant_type") {
	case "refresh_token":
		return req.FormValue("refresh_token") == IdentityToken
	case "password":
		return req.FormValue("username") == User && req.FormValue("password") == Password
	}
	return false
}
