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
	require.Equal(t, want, scan(t, t.TempDir(), b).sources(), "a damaged cache is repaired")

	_, err = locate(t.TempDir(), &api.BuildSpec{Context: "@orch//other"})
	require.ErrorContains(t, err, "has no folder @orch//other")
}
