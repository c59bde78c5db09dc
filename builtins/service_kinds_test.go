package builtins

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.starlark.net/starlark"
)

func TestInvalidLogAlwaysHasTheSameError(t *testing.T) {
	log := DictOf(map[string]int{"a": 1, "b": 2, "c": 3}, func(n int) starlark.Value { return starlark.MakeInt(n) })
	for range 100 {
		_, err := readLog(log)
		require.EqualError(t, err, ` has no key "a"`)
	}
}
