package together

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"orch/engine/volume/risk"
)

func TestTheAdviceJoinsTheDataOfASite(t *testing.T) {
	c := play(t, func(c *cluster) {
		const withUploads = "deploy shop db uploads shared copies=one"
		c.succeed(withUploads, "wait 2m")
		output := strings.Join(risk.Advice(c.State.View(), "shop"), " ")
		db, files := c.nodeOf("shop/db.1"), c.nodeOf("shop/web.1")
		assert.NotEqual(t, db, files)
		assert.Contains(t, output, "Then add `near = db` to web")

		move := regexp.MustCompile("orch volume move [^`]*").FindString(output)
		c.succeed(move, withUploads+" near", "wait 2m")
		assert.Equal(t, db, c.nodeOf("shop/web.2"))
		assert.NotContains(t, c.succeed("orch node drain "+files), "depend on")
		assert.Contains(t, c.succeed("orch node drain "+db), "\n  shop.test goes down with it\n")
		assert.NotContains(t, c.succeed("orch node drain "+db+" --volumes --wait"), "depend on")
		assert.Equal(t, c.nodeOf("shop/db.1"), c.nodeOf("shop/web.1"))
	})
	require.NoError(t, c.fault)
}

// As in the tutorial, the replicas are spread when they get their volume.
func TestNewUploadsJoinTheDatabase(t *testing.T) {
	for _, strategy := range []string{"", " canary"} {
		c := play(t, func(c *cluster) {
			c.succeed("deploy shop db", "wait 2m")
			c.succeed("deploy shop db uploads shared copies=one near"+strategy, "wait 2m")
			if strategy != "" {
				c.succeed("orch rollout promote shop/web", "wait 2m")
			}
			assert.Equal(t, c.nodeOf("shop/db.1"), c.nodeOf("shop/web.1"))
			assert.Equal(t, c.nodeOf("shop/db.1"), c.nodeOf("shop/web.2"))
			c.succeed("orch doctor")
		})
		require.NoError(t, c.fault)
	}
}
