package together

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestScalingShowsTheRolloutOfAPinnedService(t *testing.T) {
	c := play(t, func(c *cluster) {
		c.expect("orch secret create key - --replace")
		c.expect("deploy shop db sleeps key")
		c.expect("orch secret create shop/key -")
		c.expect("orch service scale shop/db=1 shop/web=2 => ~ service web")
	})
	require.NoError(t, c.fault, strings.Join(c.story, "\n"))
}
