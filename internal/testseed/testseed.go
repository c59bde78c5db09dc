// Package testseed seeds the properties that use math/rand instead of rapid. Like rapid, it follows $RAPID_SEED, and
// picks a fresh seed if that is unset or 0. `make search` runs every test that calls it, so a test that only needs
// filler data or a fixed sample keeps its own constant seed. Only tests may import it.
package testseed

import (
	"cmp"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

// Rand returns the source of a test's random choices, and logs its seed. Call it once per test, outside of any loop:
// the same seed gives the same numbers.
func Rand(t testing.TB) *rand.Rand {
	t.Helper()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("RAPID_SEED"), "0"), 0, 64)
	if err != nil {
		t.Fatalf("invalid RAPID_SEED: %v", err)
	}
	seed = cmp.Or(seed, rand.Uint64())
	t.Logf("RAPID_SEED=%d", seed)
	return rand.New(rand.NewPCG(seed, 0))
}
