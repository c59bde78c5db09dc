package formats

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestInvalidTOMLAlwaysHasTheSameError(t *testing.T) {
	for range 100 {
		_, err := TOML([]byte("a = {x = nan, y = inf}\nb = inf\n"))
		require.ErrorContains(t, err, "a: NaN")
	}
}
