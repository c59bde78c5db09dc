package split

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSharesAreExact(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var s Split
	for percent := range 101 {
		toNew := 0
		for range 100 {
			s.Set(percent) // the same share doesn't start a new block
			if s.Draw(random.IntN) {
				toNew++
			}
		}
		require.Equal(t, percent, toNew)
		s.Draw(random.IntN) // the next share arrives in the middle of a block
	}
}

func TestEachBlockHasItsShareAtARandomPlace(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var s Split
	s.Set(20)
	var byPlace [5]int
	for range 5000 {
		toNew := 0
		for place := range byPlace {
			if s.Draw(random.IntN) {
				byPlace[place]++
				toNew++
			}
		}
		require.Equal(t, 1, toNew)
	}
	for _, n := range byPlace {
		require.InDelta(t, 1000, n, 100)
	}
}
