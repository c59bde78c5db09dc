package sshexec

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheKeychainNeedsTheSystemsSSH(t *testing.T) {
	file := filepath.Join(t.TempDir(), "config")
	require.NoError(t, os.WriteFile(file, []byte("IgnoreUnknown UseKeychain\nHost far\n UseKeychain yes\n"), 0o600))
	c, err := readConfiguration(file)
	require.NoError(t, err)
	c.keychain = true
	require.Contains(t, c.resolve(Destination{Address: "far"}).unsupported, "UseKeychain")
	require.Empty(t, c.resolve(Destination{Address: "near"}).unsupported)
	c.keychain = false // the same file on Linux
	require.Empty(t, c.resolve(Destination{Address: "far"}).unsupported)
}
