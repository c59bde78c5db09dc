package clients

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestConfigDir(t *testing.T) {
	t.Setenv("ORCH_CONFIG", "")
	t.Setenv("HOME", "/Users/u")
	for xdg, want := range map[string]string{"": "/Users/u/.config/orch", "/x": "/x/orch", "relative": ""} {
		t.Setenv("XDG_CONFIG_HOME", xdg)
		got, err := ConfigDir()
		require.Equal(t, want, got)
		require.Equal(t, want == "", err != nil, err)
	}
}
