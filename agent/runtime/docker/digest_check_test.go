package docker

import (
	"maps"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/agent/image/registrytest"
	"orch/engine/api"
	"orch/internal/testneed"
)

const loopbackIsInsecure = `{"InsecureRegistryCIDRs": ["127.0.0.0/8"]}`

func versionFor(platform, version string) registrytest.Image {
	return registrytest.Image{Platform: platform, Files: map[string][]byte{"version": []byte(version)}}
}

func TestChecksOfTagsReadThePlatforms(t *testing.T) {
	r := runtimeWithRegistries(t, loopbackIsInsecure)
	remote := registrytest.Start(registrytest.Config{Auth: registrytest.Token})
	defer remote.Close()
	check := func(kind, name string) *api.TagAnswer {
		return r.CheckTag(t.Context(), &api.TagQuery{Kind: kind, Image: remote.Host + "/" + name})
	}
	publish := func(armV6 string) (digest string, platforms map[string]string) {
		digest = remote.PutIndex("app", "1", versionFor("linux/amd64", "1"), versionFor("linux/arm64/v8", "1"),
			versionFor("linux/arm/v6", armV6), versionFor("linux/arm/v7", "1"), versionFor("unknown/unknown", armV6),
			versionFor("windows/amd64", armV6))
		require.Equal(t, digest, check(api.TagHead, "app:1").Digest)
		require.Equal(t, registrytest.Usage{Checks: 1}, remote.TakeUsage())
		platforms = check(api.TagPlatforms, "app:1@"+digest).Platforms
		require.Equal(t, registrytest.Usage{Pulls: 1}, remote.TakeUsage())
		return digest, platforms
	}
	old, before := publish("1")
	_, after := publish("2")
	require.Equal(t, []string{"linux/amd64", "linux/arm", "linux/arm64"}, slices.Sorted(maps.Keys(after)))
	require.Equal(t, before["linux/amd64"], after["linux/amd64"])
	require.NotEqual(t, before["linux/arm"], after["linux/arm"])

	plain := remote.PutManifest("app", "plain", versionFor("linux/aarch64", "1"))
	require.Equal(t, map[string]string{"linux/arm64": plain}, check(api.TagPlatforms, "app:plain@"+plain).Platforms)

	remote.Delete("app", old)
	require.True(t, check(api.TagPlatforms, "app:1@"+old).Absent)
	require.True(t, check(api.TagHead, "app:2").Absent)
	require.Contains(t, check(api.TagPlatforms, "app:1").Problem, "has no digest")
	require.Contains(t, check("other", "app:1").Problem, "doesn't know the query")

	remote.TakeUsage()
	require.True(t, check(api.TagCreated, "app:1@"+old).Absent)
	remote.SetMode(registrytest.NoDigest)
	require.Contains(t, check(api.TagHead, "app:1").Problem, "sends no digest")
	require.Equal(t, registrytest.Usage{Checks: 1}, remote.TakeUsage(), "neither falls back to a pull")
}

func TestChecksOfTagsReportRateLimits(t *testing.T) {
	r := runtimeWithRegistries(t, loopbackIsInsecure)
	for header, want := range map[string]time.Duration{"": time.Hour, "120": 2 * time.Minute} {
		remote := registrytest.Start(registrytest.Config{RetryAfter: header})
		defer remote.Close()
		head := &api.TagQuery{Kind: api.TagHead, Image: remote.Host + "/app:1"}
		index := &api.TagQuery{Kind: api.TagPlatforms, Image: head.Image + "@" + remote.Put("app", "1", nil)}

		remote.SetMode(registrytest.PullLimit)
		require.Empty(t, r.CheckTag(t.Context(), head).Problem)
		require.Equal(t, want, r.CheckTag(t.Context(), index).RetryAfter.AsDuration())
		remote.SetMode(registrytest.Throttled)
		require.Equal(t, want, r.CheckTag(t.Context(), head).RetryAfter.AsDuration())
		remote.SetMode(registrytest.Down)
		require.NotEmpty(t, r.CheckTag(t.Context(), head).Problem)
		require.Nil(t, r.CheckTag(t.Context(), head).RetryAfter)
	}
}

func TestRetryAfterIsBounded(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for header, want := range map[string]time.Duration{
		"0": time.Second, "-5": time.Hour, "soon": time.Hour, "4000000000": 24 * time.Hour,
		now.Add(time.Minute).Format(http.TimeFormat): time.Minute,
		now.Add(-time.Hour).Format(http.TimeFormat):  time.Second,
	} {
		require.Equal(t, want, parseRetryAfter(header, now), header)
	}
}

func TestChecksOfTagsAtARealRegistryWithTokens(t *testing.T) {
	testneed.Programs(t, registrytest.DistributionProgram)
	r := runtimeWithRegistries(t, loopbackIsInsecure)
	remote, err := registrytest.StartDistribution(t.Context(), registrytest.DistributionConfig{Dir: t.TempDir()})
	require.NoError(t, err)
	defer remote.Close()
	right := &api.RegistryCredential{Username: registrytest.User, Password: registrytest.Password}
	check := func(kind, name string, c *api.RegistryCredential) *api.TagAnswer {
		return r.CheckTag(t.Context(), &api.TagQuery{Kind: kind, Image: remote.Host + "/" + name, Credential: c})
	}
	push := func(repository, arm64 string) string {
		digest, err := remote.Push(t.Context(), repository, "1",
			versionFor("linux/amd64", "1"), versionFor("linux/arm64", arm64))
		require.NoError(t, err)
		return digest
	}

	public := push("app", "1")
	require.Equal(t, public, check(api.TagHead, "app:1", nil).Digest)
	require.True(t, check(api.TagHead, "app:2", nil).Absent)

	first, second := push("private/app", "1"), push("private/app", "2")
	require.Equal(t, second, check(api.TagHead, "private/app:1", right).Digest)
	before := check(api.TagPlatforms, "private/app:1@"+first, right).Platforms
	after := check(api.TagPlatforms, "private/app:1@"+second, right).Platforms
	require.Len(t, after, 2)
	require.Equal(t, before["linux/amd64"], after["linux/amd64"])
	require.NotEqual(t, before["linux/arm64"], after["linux/arm64"])

	for _, c := range []*api.RegistryCredential{nil, {Username: registrytest.User, Password: "wrong"}} {
		refused := check(api.TagHead, "private/app:1", c)
		require.Contains(t, refused.Problem, "`orch registry login "+remote.Host+"`")
		require.False(t, refused.Absent)
	}
	require.Eventually(t, func() bool {
		usage, err := remote.Usage()
		return err == nil && usage == registrytest.Usage{Checks: 2, Pulls: 2}
	}, 10*time.Second, 10*time.Millisecond)
}
