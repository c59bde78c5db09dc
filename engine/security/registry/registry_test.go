package registry

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/security/seal"
)

func TestParseHost(t *testing.T) {
	for address, want := range map[string]string{
		"docker.io": hub, "index.docker.io": hub, "https://index.docker.io/v1/": hub, "GHCR.io/": "ghcr.io",
		"http://10.0.0.5:5000/v2": "10.0.0.5:5000", "localhost": "localhost", "n1:5000": "n1:5000",
		"[::1]:5000": "[::1]:5000",

		"": "", "nginx": "", "ghcr.io/acme": "", "a b.io": "", "ghcr.io:": "", "ghcr.io:70000": "", "*.io": "",
		"ftp://ghcr.io": "", "https://ann:hunter2@ghcr.io": "", strings.Repeat("a.", 200) + "io": "",
	} {
		got, err := ParseHost(address)
		if got != want || (err == nil) != (want != "") || err != nil && strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: got %q, %v", address, got, err)
		}
	}
}

func TestParsePattern(t *testing.T) {
	for pattern, want := range map[string]string{"": "", "*": "", "shop": "shop", "shop-*": "shop-*", "s?": "s?"} {
		got, err := ParsePattern(pattern)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	for _, pattern := range []string{"Shop", "shop-", "a b*", "shop/*", "[a", "a,b"} {
		_, err := ParsePattern(pattern)
		require.ErrorContains(t, err, "invalid stack pattern")
	}
}

func TestCheck(t *testing.T) {
	for c, want := range map[*api.RegistryCredential]string{
		{Username: "ann", Password: "hunter2"}: "",
		{IdentityToken: "hunter2"}:             "",
		{Helper: "ecr-login"}:                  "",

		nil:                              "is empty",
		{Username: "ann", Password: " "}: "is empty",
		{Password: "hunter2"}:            "needs a user name",
		{Helper: "../../bin/sh"}:         "invalid credential helper",
		{Helper: "pass get"}:             "invalid credential helper",

		{Helper: "pass", Password: "hunter2"}:                        "has no user name or password",
		{Username: "ann:hunter2", Password: "x"}:                     "invalid user name",
		{Username: "ann", Password: "hunter2\xff"}:                   "UTF-8",
		{Username: "ann", Password: "x", IdentityToken: "hunter2"}:   "not both",
		{Username: "ann", Password: strings.Repeat("hunter2", 3000)}: "16 KiB",
	} {
		if err := Check(c); want == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, want)
			require.NotContains(t, err.Error(), "hunter2")
		}
	}
}

func TestTheMostSpecificPatternWins(t *testing.T) {
	ranked := []string{"shop-eu", "shop-eu*", "shop-e?", "shop-*", "*-eu", "???????", ""}
	for i, want := range ranked {
		all := []*api.RegistryLogin{{Host: "quay.io", Stacks: "shop-eu"}, {Host: "ghcr.io", Stacks: "shop-eu2"}}
		for _, pattern := range ranked[i:] {
			all = append(all, &api.RegistryLogin{Host: "ghcr.io", Stacks: pattern})
		}
		for range 2 {
			require.Equal(t, want, Select(all, "ghcr.io", "shop-eu").Stacks)
			slices.Reverse(all)
		}
	}
}

func TestALoginIsOnlyForItsHost(t *testing.T) {
	all := []*api.RegistryLogin{{Host: "ghcr.io"}, {Host: hub}, {Host: "registry.hub.docker.com"}}
	for image, want := range map[string]string{
		"nginx": hub, "index.docker.io/acme/app:1": hub, "ghcr.io/acme/app": "ghcr.io", "GHCR.io/acme/app": "ghcr.io",
		"ghcr.io:1": hub, "ghcr.io:5000/app": "", "ghcr.io.test/app": "", "other.test/ghcr.io/app": "",
		"Docker.io/acme/app": "", "ghcr.io@other.test/app": "", "registry-1.docker.io/a/b": hub,
		"registry.hub.docker.com/a/b": "registry.hub.docker.com", "registry-1.docker.io:5000/a/b": "",
	} {
		require.Equal(t, want, Select(all, HostOf(image), "shop").GetHost(), image)
	}
}

func TestASealedCredentialIsBoundToItsRow(t *testing.T) {
	key := seal.NewKey()
	login, err := Seal(key, "ghcr.io", "shop", &api.RegistryCredential{Username: "ann", Password: "hunter2"})
	require.NoError(t, err)
	require.NotContains(t, login.String(), "hunter2")
	c, err := Open(key, login)
	require.NoError(t, err)
	require.Equal(t, "hunter2", c.Password)
	for _, moved := range []*api.RegistryLogin{{Host: "quay.io", Stacks: "shop"}, {Host: "ghcr.io"}} {
		moved.Sealed = login.Sealed
		_, err = Open(key, moved)
		require.ErrorContains(t, err, "cannot decrypt")
	}
}
