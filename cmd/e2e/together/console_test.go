package together

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/state"
)

func (c *cluster) mustRun(t *testing.T, lines ...string) {
	for _, line := range lines {
		output, err := c.run(line)
		require.NoError(t, err, output)
	}
}

func TestWhatEndsAConsole(t *testing.T) {
	for line, left := range map[string]int{
		"deploy shop db backup upgrade tag=2": 1,
		"orch service scale shop/db=0":        1,
		"orch backup run shop/data":           1,
		"no-leader 10s":                       1,
		"orch stack stop shop":                0,
		"orch stack rm shop":                  0,
		"orch volume move shop/data n3":       0,
		"orch volume restore shop/data":       0,
		"orch node drain n2":                  0,
		"down n2":                             0,
		"wait 24h":                            0,
	} {
		c := play(t, func(c *cluster) {
			c.mustRun(t, "orch node pause n1", "orch node pause n3", "deploy shop db backup", "orch node activate n1",
				"orch node activate n3", "wait 1m", "orch backup run shop/data", "console shop/db")
			v := c.State.View()
			data := v.TaskData(v.Consoles()[0])
			require.Len(t, data, 1)
			require.False(t, data[0].Writes)
			require.Equal(t, 1, v.LiveOf("shop/db", v.Consoles()[0].NodeId))
			c.mustRun(t, line, "wait 1m")
			require.Len(t, c.State.View().Consoles(), left, line)
		})
		require.NoError(t, c.fault, line)
	}
}

func TestAConsoleOutlastsAShortSilenceOfItsNode(t *testing.T) {
	c := play(t, func(c *cluster) {
		c.mustRun(t, "deploy shop ssd", "console shop/web", "down n2", "wait 5s", "up n2", "wait 1m")
		require.Len(t, c.State.View().Consoles(), 1)
	})
	require.NoError(t, c.fault)
}

func TestAConsoleAwayFromItsDataMakesNoCopy(t *testing.T) {
	c := play(t, func(c *cluster) {
		c.mustRun(t, "deploy shop db")
		c.mustRun(t, "down "+c.State.View().Copies("shop/data")[0].NodeName, "console shop/db")
		v := c.State.View()
		require.Empty(t, v.TaskData(v.Consoles()[0]))
		require.Len(t, v.Copies("shop/data"), 1)
	})
	require.NoError(t, c.fault)
}

func TestAConsoleWakesOnlyItsDependencies(t *testing.T) {
	c := play(t, func(c *cluster) {
		c.mustRun(t, "deploy shop db sleeps db-sleeps", "wait 2h", "wait 2h")
		_, err := c.run("console shop/web")
		require.ErrorContains(t, err, "shop/db is still waking") // an engine then asks again
		c.mustRun(t, "console shop/web", "wait 2h")
		require.False(t, state.IsAsleep(c.State.View().Service("shop/db")))
		require.True(t, state.IsAsleep(c.State.View().Service("shop/web")))
	})
	require.NoError(t, c.fault)
}

func TestTheConsolesOfATeam(t *testing.T) {
	c := play(t, func(c *cluster) {
		c.mustRun(t, "deploy shop", "deploy team-app", "deploy team-pr key", "orch operator limit team --memory 10Gi",
			"team: console team-app/web")
		for line, want := range map[string]string{
			"console shop/web":                  "may only change the stacks",
			"console team-pr/web":               secretGrant,
			"console team-app/web":              "--memory 12288Mi",
			"orch service scale team-app/web=3": "open consoles 6 GiB",
		} {
			_, err := c.run("team: " + line)
			require.ErrorContains(t, err, want)
		}
	})
	require.NoError(t, c.fault)
}
