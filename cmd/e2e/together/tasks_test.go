package together

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"orch/engine/state"
)

func TestPsMarksOldTasksAndCanaries(t *testing.T) {
	c := play(t, func(c *cluster) {
		assert.NotContains(t, c.succeed("deploy shop canary", "wait 2m", "orch ps shop"), "MARK")
		list := c.succeed("deploy shop canary tag=2", "wait 2m", "orch ps shop")
		assert.Regexp(t, `(?m) WHY +MARK$`, list)
		assert.Regexp(t, `(?m) app:1 .* old$`, list)
		assert.Regexp(t, `(?m) app:2 .* canary$`, list)
		assert.Regexp(t, `(?m) RUNTIME ID +MARK$`, c.succeed("orch ps shop -o wide"))
		assert.NotContains(t, c.succeed("orch rollout promote shop/web", "wait 5m", "orch ps shop --all"), "MARK")
	})
	require.NoError(t, c.fault, strings.Join(c.story, "\n"))
}

func TestPsDoesNotCallTheTasksOfARolledBackVersionOld(t *testing.T) {
	for strategy, undo := range map[string]string{"canary": "rollout abort shop/web", "": "stack rollback shop"} {
		c := play(t, func(c *cluster) {
			c.succeed("deploy shop "+strategy, "wait 2m", "deploy shop tag=2 "+strategy, "wait 2m")
			for _, n := range c.State.View().Nodes() { // so that no task can stop
				assert.NoError(t, c.DockerHangs(n.Name))
			}
			list := c.succeed("orch "+undo+" &", "wait 5s", "orch ps shop/web")
			assert.Regexp(t, `(?m) app:2 .* withdrawn$`, list)
			assert.NotRegexp(t, `(?m) (old|canary)$`, list)
			for _, n := range c.State.View().Nodes() {
				assert.NoError(t, c.DockerReturns(n.Name))
			}
		})
		require.NoError(t, c.fault, undo)
	}
}

func TestAServiceThatWokeOnADrainedNodeSleepsAgain(t *testing.T) {
	c := play(t, func(c *cluster) {
		c.succeed("deploy shop sleeps ssd", "wait 30m", "orch node drain n2")
		for range 2 {
			c.succeed("request shop/web", "wait 10s")
			assert.Equal(t, 1, c.Serving("shop/web"))
			list := c.succeed("wait 30m", "orch ps shop")
			assert.True(t, state.IsAsleep(c.State.View().Service("shop/web")), list)
		}
	})
	require.NoError(t, c.fault, strings.Join(c.story, "\n"))
}

func TestTheBackupsOfADeadNodeAreBlocked(t *testing.T) {
	c := play(t, func(c *cluster) {
		assert.Contains(t, c.succeed("deploy shop db backup", "wait 2h", "orch backup ls shop"), " ok ")
		list := c.succeed("down "+c.nodeOf("shop/db.1"), "wait 2m", "orch backup ls shop")
		assert.Regexp(t, ` blocked .* is down`, list)
	})
	require.NoError(t, c.fault, strings.Join(c.story, "\n"))
}
