package fitness_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/membership/fitness"
)

func TestTimeline(t *testing.T) {
	const hour, year = time.Hour, 365 * 24 * time.Hour
	type step struct{ ran, jump, leap time.Duration }
	for name, steps := range map[string][]step{
		"a steady clock":       {{year, 0, 0}},
		"off every night":      {{8 * hour, 16 * hour, 0}, {8 * hour, 16 * hour, 0}},
		"ahead and back":       {{0, year, year}, {23 * hour, 0, year}, {0, -year, 0}, {2 * hour, year, year}},
		"back and ahead":       {{0, -year, -year}, {hour, year, 0}},
		"a pause is believed":  {{0, year, year}, {23 * hour, 0, year}, {hour, 0, 0}, {0, -year, -year}},
		"short runs add up":    {{0, year, year}, {12 * hour, 99 * hour, year + 99*hour}, {12 * hour, 0, 0}},
		"a jump after a pause": {{0, 99 * hour, 99 * hour}, {23 * hour, year - 99*hour, year}, {23 * hour, 0, year}},
	} {
		now := time.Unix(2e9, 0)
		line := fitness.Timeline{Expected: now}
		for i, s := range steps {
			now = now.Add(s.ran + s.jump)
			line = line.Advance(s.ran, now, 24*hour)
			require.Equal(t, s.leap, line.Leap, "%s: step %d", name, i)
		}
	}
}
