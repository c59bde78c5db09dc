package build

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestTheLibraryHasOneSourceOnAllMachines(t *testing.T) {
	b := &api.BuildSpec{Context: "@orch//postgres/image"}
	onNewMachine := func() []string {
		t.Setenv("HOME", t.TempDir())
		t.Setenv("XDG_CACHE_HOME", "")
		return scan(t, t.TempDir(), b).sources()
	}
	want := onNewMachine()
	require.Equal(t, want, onNewMachine())

	in, err := locate(t.TempDir(), b)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(in.dockerfile, []byte("FROM scratch"), 0o600))
	require.Equal(t, want, scan(t, t.TempDir(), b).sources())
	dockerfile, err := os.ReadFile(in.dockerfile)
	require.NoError(t, err)
	require.Contains(t, string(dockerfile), "patroni", "a damaged cache is repaired")

	_, err = locate(t.TempDir(), &api.BuildSpec{Context: "@orch//other"})
	require.ErrorContains(t, err, "has no folder @orch//other")
}

// These are the sources that 0.2.0 computes. With others, the next deployment would restart every such database.
func TestLibraryImageStays(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	for context, want := range map[string][]string{
		"@orch//postgres/image": {
			"context:778f5a210c44b91134ec1a494a161406cd69e50ec2160e622ed5dab2e1b59a0d",
			"files:76c99e579c61854eb6c830c0ba4100cf1a99a9672699cf51a587bb5a3e747559",
		},
		"@orch//postgres/extended": {
			"context:de553a70a3ae8cc251da8a9e9d1b9258a244b7c118c2c77fbf6db3541f5c289a",
			"files:16edd91c158df467e672e18c80664e777c0c9030e6794000fc6296f0955df713",
		},
	} {
		s := scan(t, t.TempDir(), &api.BuildSpec{Context: context})
		require.Equal(t, want, s.withFormer(s.sources()...), context)

		// After a build, its tool's view is read again, and the image only gets its sources if that is the same.
		in, err := locate(t.TempDir(), &api.BuildSpec{Context: context})
		require.NoError(t, err)
		source, entries, err := in.view(t.Context(), newScanner(), buildKit)
		require.Equal(t, s.views[buildKit], view{source, entries, err})
	}
}
