package ca_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/security/ca"
)

func TestSetOnlySkipsUnchangedCredentials(t *testing.T) {
	other := issue(t, authority(t), ca.Engine, "other").Credentials()
	w := issue(t, authority(t), ca.Engine, "own")
	own := w.Credentials()
	require.Zero(t, testing.AllocsPerRun(10, func() { _ = w.Set(own) }), "nothing is parsed again")

	for name, change := range map[string]func(*ca.Credentials){
		"roots":       func(c *ca.Credentials) { c.Roots = other.Roots },
		"bridges":     func(c *ca.Credentials) { c.Bridges = other.Roots },
		"engines":     func(c *ca.Credentials) { c.Engines = []string{"other"} },
		"certificate": func(c *ca.Credentials) { c.Certificate = nil },
	} {
		changed := own
		change(&changed)
		require.NoError(t, w.Set(own))
		require.NoError(t, w.Set(changed))
		require.Equal(t, changed, w.Credentials(), name)
	}

	require.NoError(t, w.Set(own))
	own.Key = other.Key
	require.ErrorContains(t, w.Set(own), "does not match the key")
}

func TestTrustEndsWhenARootIsDropped(t *testing.T) {
	w := issue(t, authority(t), ca.Engine, "own")
	trusted := w.WhileTrusted()
	c := w.Credentials()
	c.Roots = [][]byte{authority(t).Certificate(), c.Roots[0]}
	require.NoError(t, w.Set(c))
	require.NoError(t, trusted.Err())

	c.Roots = c.Roots[:1]
	require.NoError(t, w.Set(c))
	require.Error(t, trusted.Err())
	require.NoError(t, w.WhileTrusted().Err())
}
