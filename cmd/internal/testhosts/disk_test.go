package testhosts_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/internal/testhosts"
	"orch/internal/testneed"
)

func TestFreezeOnlyFreezesAnOwnDisk(t *testing.T) {
	testneed.Time(t)
	testneed.That(t, "test hosts", testhosts.Missing())
	set, err := testhosts.Up(t.Context(), 1, testhosts.Options{})
	require.NoError(t, err)
	defer func() { require.NoError(t, set.Close()) }()
	h := set.Hosts[0]
	require.NoError(t, h.Command(t.Context(), "mount", "-t", "tmpfs", "other", testhosts.Home).Run())
	_, err = h.Freeze()
	require.ErrorContains(t, err, "cannot freeze")

	require.NoError(t, h.OwnDisk(t.Context()))
	thaw, err := h.Freeze()
	require.NoError(t, err)
	require.NoError(t, thaw())
	require.NoError(t, h.Command(t.Context(), "touch", testhosts.Home+"/thawed").Run())
}
