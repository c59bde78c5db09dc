package language

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnErrorQuotesNoLineInCI(t *testing.T) {
	file := filepath.Join(t.TempDir(), "compose.yml")
	require.NoError(t, os.WriteFile(file, []byte("  image: @web\n  DB: @Zq7invalid\n"), 0o600))
	t.Setenv("CI", "true")
	require.Empty(t, sourceLine(file, 2))
}
