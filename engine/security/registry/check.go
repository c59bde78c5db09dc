package registry

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/distribution/reference"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/dockerlogin"
	"orch/internal/lazyregexp"
	"orch/internal/sizelimit"
)

const (
	// maxPassword is the size of the longest password or token in bytes. Those of cloud providers have a few KiB.
	maxPassword = 16 << 10
	// maxName is the length of the longest host, user name or pattern, in bytes.
	maxName = 255
)

// PasswordLimit is the limit for reading a password.
var PasswordLimit = sizelimit.Limit{Max: maxPassword, Hint: "check that it is only the password or token"}

const hub = dockerlogin.Hub

// ParseHost returns a registry's address as it is in the names of images. Like `docker login`, it accepts a URL, and
// index.docker.io for docker.io.
func ParseHost(address string) (string, error) {
	if strings.Contains(address, "@") { // the error must not repeat a password
		return "", errors.New("a registry's address can't contain @: give only its host, such as ghcr.io")
	}
	if len(address) > maxName {
		return "", fmt.Errorf("a registry's address has at most %d characters", maxName)
	}
	bare := strings.TrimPrefix(strings.TrimPrefix(strings.ToLower(address), "https://"), "http://")
	host, path, _ := strings.Cut(bare, "/")
	if host == "index."+hub {
		host = hub
	}
	path = strings.TrimSuffix(path, "/")
	switch {
	case !isValidHost(host):
		return "", fmt.Errorf("invalid registry %q: use the host that the names of its images start with, "+
			"such as ghcr.io or 10.0.0.5:5000, or docker.io for Docker Hub", address)
	case path != "" && path != "v1" && path != "v2": // the versions of the API, as in https://index.docker.io/v1/
		return "", fmt.Errorf("invalid registry %q: a login applies to a whole registry, so use %s", address, host)
	}
	return host, nil
}

// isValidHost reports whether Docker takes host for a registry if the name of an image starts with it. It tries that
// with an arbitrary path: "ghcr.io/a/b" is on ghcr.io, but "ghcr/a/b" is on Docker Hub.
func isValidHost(host string) bool {
	if host == "" || HostOf(host+"/a/b") != host {
		return false
	}
	_, port, err := net.SplitHostPort(host)
	if err != nil {
		return true // it has no port
	}
	n, err := strconv.ParseUint(port, 10, 16)
	return err == nil && n > 0
}

// HostOf returns the registry that Docker pulls an image from, or "" if the name is invalid.
func HostOf(image string) string {
	named, err := reference.ParseNormalizedNamed(image)
	if err != nil {
		return ""
	}
	return reference.Domain(named)
}

var wildcardPattern = lazyregexp.New(`^[a-z0-9*?-]*[*?][a-z0-9*?-]*$`)

// ParsePattern returns a pattern of stacks as it is stored, where "" matches all.
func ParsePattern(pattern string) (string, error) {
	switch {
	case strings.Trim(pattern, "*") == "":
		return "", nil
	case spec.IsName(pattern), len(pattern) <= maxName && wildcardPattern.MatchString(pattern):
		return pattern, nil
	}
	return "", fmt.Errorf("invalid stack pattern %q: use a name, or a pattern with * and ? such as shop-*", pattern)
}

// Check returns an error unless a credential is a user name with a password, an identity token, or a helper. The error
// contains neither the password nor the token.
func Check(c *api.RegistryCredential) error {
	secret := c.GetPassword() + c.GetIdentityToken() // whichever is set; having both is refused below
	hasUserOrSecret := c.GetUsername() != "" || secret != ""
	switch {
	case c.GetHelper() != "" && hasUserOrSecret:
		return errors.New("a login with a credential helper has no user name or password")
	case c.GetHelper() != "":
		return dockerlogin.CheckHelper(c.Helper)
	case strings.TrimSpace(secret) == "":
		return errors.New("the password is empty")
	case c.Password != "" && c.IdentityToken != "":
		return errors.New("a login has a password or an identity token, not both")
	case len(secret) > maxPassword:
		return &sizelimit.Error{Limit: PasswordLimit, Name: "the password", Size: int64(len(secret))}
	case !utf8.ValidString(secret):
		return errors.New("the password is not text in UTF-8: " + PasswordLimit.Hint)
	case c.Username == "" && c.Password != "":
		return errors.New("a password needs a user name")
	case !isValidUsername(c.Username): // the error doesn't quote it, as it may be USER:PASSWORD
		return fmt.Errorf("invalid user name: use at most %d characters, without colons or control characters", maxName)
	}
	return nil
}

func isValidUsername(name string) bool {
	if len(name) > maxName || !utf8.ValidString(name) {
		return false
	}
	return !strings.Contains(name, ":") && !strings.ContainsFunc(name, unicode.IsControl)
}
