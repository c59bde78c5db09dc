package build

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestRemoteName(t *testing.T) {
	for want, urls := range map[string][]string{
		"example.com/team/shop": {
			"https://example.com/team/shop", "https://Example.com/Team/shop.git/", "git@example.com:team/shop.git",
			"ssh://git@example.com:2222/team/shop.git", "https://ci:hunter2@example.com/team/shop.git",
			"https://hunter2@example.com/team/shop", "https://ci:hun/t@er2@example.com/team/shop",
			"https://example.com/team/shop.git?token=hunter2", "example.com:/team/shop",
		},
		"example.com/shop": {"git@example.com:shop.git"},
		"[::1]/shop":       {"ssh://git@[::1]:22/shop", "ssh://[::1]/shop"},
		"/srv/shop":        {"/srv/shop.git", "file:///srv/shop/.git"},
		"": {
			"", "ext::sshpass -p hunter2 ssh host", "s3::hunter2/shop", "https://ci:hun?ter2@example.com/shop",
			"https://example.com/shop?token=a@hunter2",
		},
	} {
		for _, url := range urls {
			require.Equal(t, want, remoteName(url), url)
		}
	}
}

func TestCheckout(t *testing.T) {
	dir := checkout(t, `commit Two; git remote add backup /srv/shop; git remote add origin https://a:b@example.com/shop
		git clone -q --depth 1 "file://$PWD" ../shallow; git init -q ../empty; mkdir ../plain`)
	read := func(path string, envFiles ...string) *api.Checkout {
		var log strings.Builder
		c, err := Checkout(t.Context(), &log, path, envFiles)
		require.NoError(t, err)
		require.Empty(t, log.String())
		return c
	}
	t.Chdir(dir)
	full := read("app/compose.yaml", "prod.env", filepath.Join(dir, "app/.env"), "/dev/fd/0")
	require.Equal(t, "example.com/shop", full.Remote)
	require.Equal(t, "app", full.Subfolder)
	require.Len(t, full.RootCommits, 1)
	require.Equal(t, []string{"../prod.env", ".env", "/dev/fd/0"}, full.EnvFiles)
	require.Empty(t, read("app/compose.yaml", "app/.env").EnvFiles)
	require.Empty(t, read("../shallow/s.star").RootCommits)
	require.Equal(t, ".", read("../empty/s.star").Subfolder)
	require.Empty(t, read("../plain/s.star").Subfolder)
}
