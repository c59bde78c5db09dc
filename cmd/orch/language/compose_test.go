package language

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnErrorQuotesNoPassword(t *testing.T) {
	file := filepath.Join(t.TempDir(), "compose.yml")
	require.NoError(t, os.WriteFile(file, []byte("  image: @web\n  DB_PASSWORD: @Zq7invalid\n"), 0o600))
	require.Equal(t, "  image: @web", sourceLine(file, 1))
	require.Empty(t, sourceLine(file, 2))
}
