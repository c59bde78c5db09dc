package together

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTheVolumeOfADeadNodeMentionsItsRecovery(t *testing.T) {
	for features, isRecoverable := range map[string]bool{"db backup": true, "db daily": true, "db": false} {
		c := play(t, func(c *cluster) {
			c.succeed("deploy shop "+features, "wait 30m")
			c.succeed("down " + c.nodeOf("shop/db.1"))
			for _, wait := range []string{"wait 1m", "wait 10m"} {
				c.succeed(wait)
				report, _ := c.run("orch doctor")
				_, ofVolume, found := strings.Cut(report, "volume shop/data: ")
				assert.True(t, found, report)
				assert.Equal(t, isRecoverable, strings.Contains(ofVolume, "`orch volume recover`"), report)
			}
		})
		require.NoError(t, c.fault)
	}
}
