// Package registry checks, seals and selects the cluster's logins for image registries, and decides which nodes get
// them. Its functions may be called concurrently.
package registry

import (
	"cmp"
	"fmt"
	"path"
	"slices"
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

// sealName binds a credential to its host and its stacks. Names of secrets have no spaces.
func sealName(login *api.RegistryLogin) string { return "registry " + login.Host + " " + login.Stacks }

// Select returns the login that a stack uses for a host, or nil. Of the patterns that match, the one with the most
// characters that aren't wildcards wins, then the one with the fewest stars, then the first in alphabetical order.
// Version 0.1.0 may have stored that pattern for several of Docker Hub's names; then the very host wins.
func Select(all []*api.RegistryLogin, host, stack string) *api.RegistryLogin {
	matching := slices.DeleteFunc(slices.Clone(all), func(l *api.RegistryLogin) bool {
		matches, _ := path.Match(patternOf(l), stack) // ParsePattern has checked it
		return !matches || !dockerlogin.IsSameRegistry(l.Host, host)
	})
	if len(matching) == 0 {
		return nil
	}
	stars := func(p string) int { return strings.Count(p, "*") }
	literals := func(p string) int { return len(p) - stars(p) - strings.Count(p, "?") }
	distance := func(l *api.RegistryLogin) int {
		if strings.EqualFold(l.Host, host) {
			return 0
		}
		return 1
	}
	return slices.MinFunc(matching, func(first, second *api.RegistryLogin) int {
		a, b := patternOf(first), patternOf(second)
		return cmp.Or(literals(b)-literals(a), stars(a)-stars(b), strings.Compare(a, b),
			distance(first)-distance(second))
	})
}

// Aliases returns the logins that have the same registry and pattern, but another name for the host.
func Aliases(all []*api.RegistryLogin, host, stacks string) []*api.RegistryLogin {
	return slices.DeleteFunc(slices.Clone(all), func(l *api.RegistryLogin) bool {
		return l.Stacks != stacks || l.Host == host || !dockerlogin.IsSameRegistry(l.Host, host)
	})
}

func patternOf(login *api.RegistryLogin) string { return cmp.Or(login.Stacks, "*") }
