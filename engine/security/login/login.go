// Package login checks operators who log in by OpenID Connect, and decides what they may do.
package login

import (
	"errors"
	"fmt"
	"net/url"
	"path"

	"orch/engine/api"
	"orch/engine/security/access"
)

// DefaultClaim is the claim with an operator's groups, unless the settings name another one.
const DefaultClaim = "groups"

// DefaultRedirect is where the provider sends a browser back to: any free port of the operator's machine, which
// providers have to allow (RFC 8252, section 7.3).
const DefaultRedirect = "http://127.0.0.1:0/callback"

// isLocal reports whether a URL leads to this machine, where nobody can listen in on http.
func isLocal(u *url.URL) bool { return u.Hostname() == "localhost" || u.Hostname() == "127.0.0.1" }

// Check returns what is wrong with settings.
func Check(s *api.LoginSettings) error {
	switch {
	case !isValidIssuer(s.Issuer):
		return fmt.Errorf("%q is not the URL of a provider, such as https://accounts.example.com", s.Issuer)
	case s.Valid != nil && s.Valid.AsDuration() <= 0:
		return errors.New("a login has to be valid for more than 0s")
	case s.ClientId == "":
		return errors.New("the client id is missing, by which the provider knows this cluster")
	case len(s.Roles) == 0:
		return errors.New("nobody has a role: give one to a group, such as devs=deploy")
	}
	if !isValidRedirect(s.Redirect) {
		return fmt.Errorf("%q is not a redirect URI such as http://localhost:8000/callback", s.Redirect)
	}
	for _, r := range s.Roles {
		if _, err := path.Match(r.Group, ""); err != nil || r.Group == "" {
			return fmt.Errorf("invalid group pattern %q: use a name or a pattern such as dev-*", r.Group)
		}
		if err := access.CheckRole(r.Role, r.Stacks); err != nil {
			return fmt.Errorf("group %s: %w", r.Group, err)
		}
	}
	return nil
}

func isValidIssuer(issuer string) bool {
	u, err := url.Parse(issuer)
	if err != nil || u.Host == "" {
		return false
	}
	return u.Scheme == "https" || (u.Scheme == "http" && isLocal(u))
}

// isValidRedirect reports whether `orch login` can listen at a URI on the operator's machine.
func isValidRedirect(redirect string) bool {
	u, err := url.Parse(redirect)
	if err != nil || !isLocal(u) {
		return false
	}
	return u.Scheme == "http" && u.Port() != "" && u.Path != ""
}
