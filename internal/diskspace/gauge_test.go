package diskspace_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/internal/diskspace"
)

func TestAGaugeIsCloseAndRarelyChanges(t *testing.T) {
	const mib = 1 << 20
	var g diskspace.Gauge
	var last uint64
	changes := 0
	for free := uint64(100_000 * mib); free > 0; free -= mib {
		wavering := free + free/mib%2*4*mib
		shown := g.Read(wavering)
		require.InDelta(t, wavering, shown, float64(max(wavering/8, 16*mib)))
		if shown != last {
			changes++
		}
		last = shown
	}
	require.Less(t, changes, 100)
}
