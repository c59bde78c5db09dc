// Package registry checks, seals and selects the cluster's logins for image registries, and decides which nodes get
// them. Its functions may be called concurrently.
package registry

import (
	"cmp"
	"fmt"
	"path"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/security/seal"
	"orch/internal/dockerlogin"
)

// Seal returns the row for a credential that has passed Check. host and stacks are parsed.
func Seal(key seal.Key, host, stacks string, c *api.RegistryCredential) (*api.RegistryLogin, error) {
	login := &api.RegistryLogin{Host: host, Stacks: stacks, Username: c.Username, Helper: c.Helper}
	if c.Helper != "" {
		return login, nil
	}
	plain, err := proto.Marshal(c)
	if err == nil {
		login.Sealed, err = key.Seal(sealName(login), plain)
	}
	return login, err
}

// Open returns the credential of a row, or nil for nil.
func Open(key seal.Key, login *api.RegistryLogin) (*api.RegistryCredential, error) {
	if login == nil {
		return nil, nil
	}
	c := &api.RegistryCredential{Helper: login.Helper}
	if login.Helper != "" {
		return c, nil
	}
	plain, err := key.Open(sealName(login), login.Sealed)
	if err != nil || proto.Unmarshal(plain, c) != nil {
		return nil, fmt.Errorf("cannot decrypt the login for %s: run `orch registry login` again", login.Host)
	}
	return c, nil
}

// sealName is authenticated with a credential, which binds that to its host and its stacks. The spaces keep it from
// ever being the name of a secret.
func sealName(login *api.RegistryLogin) string { return "registry " + login.Host + " " + login.Stacks }

// Select returns the login that a stack uses for a host, or nil: the one with the most specific pattern that matches.
func Select(all []*api.RegistryLogin, host, stack string) *api.RegistryLogin {
	var best *api.RegistryLogin
	for _, login := range all {
		matches, _ := path.Match(patternOf(login), stack) // ParsePattern has checked it
		if !matches || !dockerlogin.IsSameRegistry(login.Host, host) {
			continue
		}
		if best == nil || takesPrecedence(login, best, host) {
			best = login
		}
	}
	return best
}

// takesPrecedence reports whether a login is preferred to another one that also applies.
// The more specific pattern wins: shop-prod over shop-*, and that over *. Ties are broken alphabetically.
func takesPrecedence(login, other *api.RegistryLogin, host string) bool {
	a, b := patternOf(login), patternOf(other)
	switch {
	case countLiterals(a) != countLiterals(b):
		return countLiterals(a) > countLiterals(b)
	case countStars(a) != countStars(b):
		return countStars(a) < countStars(b)
	case a != b:
		return a < b
	}
	// Version 0.1.0 may have stored the same pattern for several of Docker Hub's names. Then the exact name wins.
	return strings.EqualFold(login.Host, host) && !strings.EqualFold(other.Host, host)
}

func countStars(pattern string) int { return strings.Count(pattern, "*") }

func countLiterals(pattern string) int {
	return len(pattern) - countStars(pattern) - strings.Count(pattern, "?")
}

// Aliases returns the logins that have the same registry and pattern, but another name for the host.
func Aliases(all []*api.RegistryLogin, host, stacks string) (aliases []*api.RegistryLogin) {
	for _, login := range all {
		if login.Stacks == stacks && login.Host != host && dockerlogin.IsSameRegistry(login.Host, host) {
			aliases = append(aliases, login)
		}
	}
	return aliases
}

func patternOf(login *api.RegistryLogin) string { return cmp.Or(login.Stacks, "*") }
