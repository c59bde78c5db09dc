package build

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestDecide(t *testing.T) {
	for name, c := range map[string]struct {
		declared, needed, stored string
		rebuild                  bool
		kept, missing            string
	}{
		"a new source":        {needed: "arm64 amd64", missing: "amd64 arm64"},
		"an unchanged source": {needed: "amd64", stored: "amd64", kept: "amd64"},
		"a new kind of node":  {needed: "amd64 arm64", stored: "amd64", kept: "amd64", missing: "arm64"},
		"a node has left":     {needed: "arm64", stored: "arm64 amd64", kept: "amd64 arm64"},
		"declared platforms":  {declared: "arm64", needed: "arm64", stored: "amd64 arm64", kept: "arm64"},
		"a rebuild":           {needed: "amd64", stored: "amd64", rebuild: true, missing: "amd64"},
		"a rebuild for fewer": {"", "amd64", "amd64 arm64", true, "arm64", "amd64"},
	} {
		t.Run(name, func(t *testing.T) {
			found := &api.FoundImages{Platforms: strings.Fields(c.needed)}
			for platform := range strings.FieldsSeq(c.stored) {
				found.Images = append(found.Images, &api.Image{Platform: platform})
			}
			images, missing := decide(&api.BuildSpec{Platforms: strings.Fields(c.declared)}, found, c.rebuild)
			var kept []string
			for _, image := range images {
				kept = append(kept, image.Platform)
			}
			require.Equal(t, c.kept, strings.Join(kept, " "))
			require.Equal(t, c.missing, strings.Join(missing, " "))
		})
	}
}

func TestBuilders(t *testing.T) {
	var b Builders
	require.NoError(t, b.Set("aarch64=ssh://ci@arm"))
	require.NoError(t, b.Set("linux/amd64=unix:///run/docker.sock"))
	for text, want := range map[string]string{
		"arm64=ssh://other": "already has a builder", "m1=ssh://mac": "unknown architecture",
		"ssh://arm": "such as arm64=ssh://", "arm=host": "such as", "arm=ssh://": "such as",
	} {
		require.ErrorContains(t, b.Set(text), want)
	}
	require.Equal(t, "amd64=unix:///run/docker.sock,arm64=ssh://ci@arm", b.String())
}
