package together

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// reportRoom has hosts report how many bytes they have free for volumes. Simulated agents don't.
func (c *cluster) reportRoom(free uint64, hosts ...string) {
	for _, host := range hosts {
		facts := proto.CloneOf(c.State.View().NodeNamed(host).Facts)
		for _, runtime := range facts.Runtimes {
			runtime.RoomForVolumes = &free
		}
		c.check(c.NodeSet(host, &api.SetNode{Facts: facts}))
	}
}

func TestALackOfRoomIsKnownBeforeARecovery(t *testing.T) {
	const lack = `node n[13] seems to lack \d+ MiB of disk space for the data, so make room there first`
	for _, features := range []string{"db backup", "db backup history"} {
		c := play(t, func(c *cluster) {
			c.succeed("deploy shop "+features, "wait 30m", "orch volume move shop/data n2", "down n2")
			for _, wait := range []string{"wait 1m", "wait 10m"} {
				c.succeed(wait)
				c.reportRoom(10<<30, "n3")
				report, _ := c.run("orch doctor")
				assert.NotContains(t, report, "disk space")
				c.reportRoom(10<<20, "n1", "n3")
				c.expect("orch doctor => `orch volume recover --from n2` brings [^;]*" + lack)
				c.expect("orch volume ls => `orch volume recover shop/data` brings [^;]*" + lack)
			}
			c.expect("orch volume recover --from n2 => Warning: " + lack)
		})
		require.NoError(t, c.fault)
	}
}

func TestALackOfRoomIsKnownBeforeARestore(t *testing.T) {
	c := play(t, func(c *cluster) {
		c.succeed(withHistory, "wait 30m")
		c.reportRoom(10<<20, "n2")
		c.expect("orch volume restore shop --at 10m => Warning: node n2 seems to lack")
	})
	require.NoError(t, c.fault)
}
