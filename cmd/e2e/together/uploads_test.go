package together

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// succeed runs lines of a script that the cluster must accept, and returns the output of the last one.
func (c *cluster) succeed(lines ...string) (output string) {
	for _, line := range lines {
		var err error
		if output, err = c.run(line); err != nil {
			c.failf("%s: %s", line, output)
		}
	}
	return output
}

// nodeOf returns the name of the node that has the data of a slot.
func (c *cluster) nodeOf(slot string) string {
	v := c.State.View()
	return v.Node(v.Slot(slot).GetNodeId()).GetName()
}

func TestACanaryUsesAnExistingCopy(t *testing.T) {
	for choice, copies := range map[string]int{"one": 1, "per_node": 2} {
		c := play(t, func(c *cluster) {
			deploy := "deploy shop uploads shared canary copies=" + choice
			c.succeed(deploy, "wait 2m")
			for _, end := range []string{"abort", "promote"} {
				c.succeed(deploy+" tag="+end, "wait 2m")
				assert.Len(t, c.Mounted(), 3)
				assert.Equal(t, c.nodeOf("shop/web.1"), c.nodeOf("shop/web.1+"))
				c.succeed("orch rollout "+end+" shop/web", "wait 2m")
				assert.Len(t, c.Mounted(), 2)
			}
			assert.Equal(t, "app:promote", c.State.View().Service("shop/web").StableSpec.GetTask().GetImage())
			assert.NotContains(t, c.succeed("orch stack rollback shop", "wait 2m", "orch volume ls"), "unused")
			assert.Len(t, c.State.View().Volumes(), copies)
		})
		require.NoError(t, c.fault, choice)
	}
}

func TestAnUnusedCopyDoesNotBlockADrain(t *testing.T) {
	c := play(t, func(c *cluster) {
		c.succeed("deploy shop uploads copies=per_node", "orch service scale shop/web=3", "wait 2m")
		c.succeed("orch service scale shop/web=2")
		node := c.nodeOf("shop/web.3")
		assert.Regexp(t, `(?m)^shop/uploads +`+node+` .* unused `, c.succeed("orch volume ls"))
		assert.Regexp(t, `"condition":\s+"ok",[^{}]*"unused":\s+true`, c.succeed("orch volume ls -o json"))
		assert.Contains(t, c.succeed("orch node drain "+node+" --wait"), ", unused")
		assert.Contains(t, c.succeed("orch node drain "+node+" --volumes --wait"), "remains on "+node)
		_, err := c.run("orch node rm " + node)
		assert.ErrorContains(t, err, "holds data")

		// It also makes way for a copy that is in use.
		c.succeed("orch node activate " + node)
		output := c.succeed("orch node drain " + c.nodeOf("shop/web.1") + " --volumes --wait")
		assert.Contains(t, output, "orch volume export shop/uploads --node "+node+" --generation 0")
		assert.Equal(t, node, c.nodeOf("shop/web.1"))
	})
	require.NoError(t, c.fault)
}

func TestAServiceWithoutTasksStillUsesItsCopies(t *testing.T) {
	for name, lines := range map[string][]string{
		"asleep":      {"deploy shop db db-sleeps sleeps", "wait 7h"},
		"stopped":     {"deploy shop uploads copies=per_node", "orch stack stop shop"},
		"scaled to 0": {"deploy shop uploads copies=per_node", "orch service scale shop/web=0"},
		"scheduled":   {"deploy shop db report", "orch service rm shop/web", "orch service rm shop/db"},
	} {
		c := play(t, func(c *cluster) {
			c.succeed(lines...)
			assert.Empty(t, c.Mounted(), name)
			assert.NotContains(t, c.succeed("orch volume ls"), "unused", name)
			assert.Contains(t, c.succeed("orch stack rm shop", "orch volume ls"), "unused", name)
		})
		require.NoError(t, c.fault, name)
	}
}
