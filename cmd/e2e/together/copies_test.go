package together

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Replicas keep using one copy while they are scaled, drained, restored and recovered.
func TestOneCopyStaysOne(t *testing.T) {
	c := play(t, func(c *cluster) {
		after := func(lines ...string) (node string) {
			for _, line := range append(lines, "wait 2m") {
				output, err := c.run(line)
				assert.NoError(t, err, "%s: %s", line, output)
			}
			nodes := map[string]bool{}
			for _, uses := range c.Mounted() {
				if host := uses[0].Copy.Host; c.State.View().NodeNamed(host).GetStatus() == "up" {
					node, nodes[host] = host, true
				}
			}
			assert.Len(t, nodes, 1, lines)
			assert.EqualValues(t, 3, c.Serving("shop/web"), lines)
			return node
		}
		first := after("deploy shop uploads copies=one backup sleeps", "orch service scale shop/web=3")
		second := after("orch node drain " + first + " --volumes --wait")
		assert.NotEqual(t, first, second)
		after("orch backup run shop/uploads --detach", "wait 2m", "orch volume restore shop/uploads --detach")
		assert.NotEqual(t, second, after("down "+second, "wait 30m", "orch volume recover shop/uploads --detach"))
	})
	require.NoError(t, c.fault)
}

func TestAnAdoptionNamesTheCopiesThatAGlobalServiceKeeps(t *testing.T) {
	expectAll(t, []string{
		"deploy shop global global-data", "wait 2m",
		"orch volume adopt shop/metrics --node n1 --only => global service keeps using its own on n2.*n3",
	})
}
