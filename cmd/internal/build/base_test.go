package build

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/spec"
)

func TestBaseNames(t *testing.T) {
	b := &api.BuildSpec{
		Args: map[string]string{"V": "2"}, Contexts: map[string]string{"lib": "lib", "os": "docker-image://debian"},
	}
	for dockerfile, want := range map[string]string{
		"FROM a AS B\nFROM b\nFROM scratch\nCOPY --from=0 x y":                "a",
		"\ufefffrom --platform=$P \\\r\n# FROM c\r\n\r\n a:1\r\n":             "a:1",
		"ARG V=1 R=\"r\"\nFROM $R/a:${V}\nARG R=s\nFROM ${X:-$R}${V:+-x}":     "r-x r/a:2",
		"COPY --link --from=a x y\nRUN --mount=type=bind,from=b,dst=/b true":  "a b",
		"FROM os\nCOPY --from=lib x y\nRUN mail --from=me you":                "debian",
		"FROM a:$V\nFROM\nFROM --x\nFROM a@sha256:" + strings.Repeat("0", 64): "",
	} {
		require.Equal(t, want, strings.Join(baseNames(dockerfile, b), " "), dockerfile)
	}
}

func TestAPythonImportIsNoBase(t *testing.T) {
	const dockerfile = "FROM python:3 AS build\nRUN python <<EOF\nfrom app import setup\nfrom os import a, b\nEOF\n"
	require.Equal(t, []string{"python:3"}, baseNames(dockerfile, &api.BuildSpec{}))
}

func described(t *testing.T, fields ...string) (image *localImage) {
	require.NoError(t, json.Unmarshal([]byte("{"+strings.Join(fields, ",")+"}"), &image))
	return image
}

var in2020 = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)

const (
	createdLater  = `"Created": "2021-01-01T00:00:00Z"`
	taggedLater   = `"Metadata": {"LastTagTime": "2021-01-01T00:00:00Z"}`
	taggedEarlier = `"Metadata": {"LastTagTime": "2019-01-01T00:00:00Z"}`
)

func TestOutdates(t *testing.T) {
	const other, digests = `"RootFS": {"Layers": ["x"]}`, `"RepoDigests": ["a@sha256:1"]`
	for name, c := range map[string]struct {
		local                *localImage
		recorded, unrecorded bool
	}{
		"the same":            {described(t, taggedLater), false, false},
		"rebuilt":             {described(t, other, createdLater), true, true},
		"another variable":    {described(t, `"Config": {"Env": ["A=1"]}`), true, false},
		"built by Podman":     {described(t, other, `"RepoDigests": ["localhost/a@sha256:1"]`), true, false},
		"pulled":              {described(t, other, digests, createdLater), false, false},
		"pulled by Docker 29": {described(t, other, digests, taggedLater, `"Identity": {"Pull": [{}]}`), false, false},
		"unknown, but old":    {described(t, other, digests, taggedEarlier), false, false},
		"unknown and new":     {described(t, other, digests, taggedLater), true, false},
	} {
		image := &api.Image{PushedAt: timestamppb.New(in2020)}
		require.Equal(t, c.unrecorded, base{"a", c.local}.outdates(image), name)
		image.Sources = []string{sourcePrefix, base{"a", described(t)}.source()}
		require.Equal(t, c.recorded, base{"a", c.local}.outdates(image), name)
	}
}

// With the containerd store before Docker 29.2, a pull looks like a build.
func TestANewerBaseOfUnknownOrigin(t *testing.T) {
	var log strings.Builder
	j := &job{Options: Options{Log: &log}, Build: &spec.Build{}, baseNames: []string{"a"}, inputs: &inputs{}}
	newer := described(t, `"RepoDigests": ["a@sha256:1"]`, createdLater, taggedLater)
	j.local = localImages{"": {byName: map[string]*localImage{"a": newer}}}
	former := &api.Image{Platform: native, PushedAt: timestamppb.New(in2020)}
	offered := &api.Image{Stack: "test", Platform: native, PushedAt: former.PushedAt, Sources: []string{sourcePrefix}}

	found := &api.FoundImages{Platforms: []string{native}, Images: []*api.Image{former}}
	j.dropOutdated(t.Context(), found)
	require.Len(t, found.Images, 1, "an upgrade plans no change")
	j.warnOfFormer(t.Context(), found.Images)
	require.Contains(t, log.String(), "orch deploy --rebuild")

	found = &api.FoundImages{Platforms: []string{native}, Offered: []*api.Image{offered}}
	j.dropOutdated(t.Context(), found)
	require.Empty(t, found.Offered)
	require.Contains(t, found.Withheld, "--images-from test")
}

func TestExpiredTags(t *testing.T) {
	tags := []string{"old", "new", "gone", "old-podman", "new-podman", temporaryTag}
	require.Equal(t, []string{"old", "old-podman"}, expiredTags(tags, []*localImage{
		described(t, `"RepoTags": ["old", "the-users"]`, taggedEarlier),
		described(t, `"RepoTags": ["new"]`, taggedLater),
		described(t, `"RepoTags": ["old-podman", "`+temporaryTag+`"]`),
		described(t, `"RepoTags": ["new-podman"]`, createdLater),
	}, in2020))
}
