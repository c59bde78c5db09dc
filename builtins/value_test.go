package builtins

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.starlark.net/starlark"
)

func TestHintNamesTheConstructor(t *testing.T) {
	for _, kind := range []string{"alert", "notify", "volume"} {
		_, err := kindOf(kind).read(starlark.String("x"))
		require.Contains(t, err.(hinted).hint, "write it as in "+kind+"(")
	}
}
