package testseed

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

type recorder struct {
	testing.TB
	logged, failure string
}

func (r *recorder) Logf(format string, args ...any)   { r.logged = fmt.Sprintf(format, args...) }
func (r *recorder) Fatalf(format string, args ...any) { r.failure = fmt.Sprintf(format, args...) }

func TestLoggedSeedRepeatsAFreshOne(t *testing.T) {
	for _, fresh := range []string{"", "0"} {
		t.Setenv("RAPID_SEED", fresh)
		r := &recorder{TB: t}
		first := Rand(r).Uint64()
		require.NotEqual(t, first, Rand(t).Uint64())
		name, seed, _ := strings.Cut(r.logged, "=")
		t.Setenv(name, seed)
		require.Equal(t, first, Rand(t).Uint64())
	}
}

func TestInvalidSeed(t *testing.T) {
	t.Setenv("RAPID_SEED", "one")
	r := &recorder{TB: t}
	Rand(r)
	require.Contains(t, r.failure, "invalid RAPID_SEED")
}
