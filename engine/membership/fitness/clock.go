package fitness

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// maxClockSkew is the greatest difference between clocks that is harmless for deadlines in the log.
const maxClockSkew = time.Second

// Ahead returns by how much this host's clock is at least ahead of another host's, or a negative value if it is behind.
// sent and received are this clock's times for a request and its response, and other is the time in that response. If
// other lies between the two, the clocks may agree, and the result is 0.
func Ahead(sent, other, received time.Time) time.Duration {
	switch {
	case other.Before(sent):
		return sent.Sub(other)
	case other.After(received):
		return received.Sub(other)
	}
	return 0
}

// Clocks returns the errors of engines' clocks, by engine id. ahead is how far each clock is ahead of the
// leader's, which is included with 0. The time of the majority is right; of two, the leader's.
func Clocks(ahead map[string]time.Duration) map[string]error {
	right := majorityOffset(ahead)
	wrong := map[string]error{}
	for id, d := range ahead {
		if off := d - right; off.Abs() > maxClockSkew {
			side := "ahead of"
			if off < 0 {
				side = "behind"
			}
			wrong[id] = fmt.Errorf("its clock is %s %s the other engines': run a time service (%s)",
				off.Abs().Round(100*time.Millisecond), side, "chrony, systemd-timesyncd")
		}
	}
	return wrong
}

// majorityOffset returns how far the right time is ahead of the leader's clock: the median of all clocks.
func majorityOffset(ahead map[string]time.Duration) time.Duration {
	if len(ahead) <= 2 {
		return 0 // nobody can outvote the leader
	}
	sorted := slices.Sorted(maps.Values(ahead))
	// An even number of clocks has two medians. The one that is closer to the leader's wins.
	lower, upper := sorted[(len(sorted)-1)/2], sorted[len(sorted)/2]
	if lower.Abs() < upper.Abs() {
		return lower
	}
	return upper
}
