package dispatch

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestGraceOfANewLeader(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct {
		listened      bool
		before, after int
		extended      bool
	}{
		"it replays its log":       {false, 3, 3, true},
		"many are still arriving":  {true, 900, 800, true},
		"a rack is lost":           {true, 40, 40, false},
		"a small cluster connects": {true, 3, 1, false},
	} {
		require.Equal(t, c.extended, grace{missing: c.before}.next(now, c.listened, c.after).from.Equal(now), name)
	}
}
