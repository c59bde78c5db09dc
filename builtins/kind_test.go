package builtins

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.starlark.net/starlark"
)

func TestShowCutsBetweenCharacters(t *testing.T) {
	got := show(starlark.String("a" + strings.Repeat("é", 30)))
	require.Equal(t, `"a`+strings.Repeat("é", 17)+"... (string)", got)
}
