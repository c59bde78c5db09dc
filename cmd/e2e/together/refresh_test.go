package together

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The new image marks the data, so that the old one doesn't start. The commands that the failure names lead back.
func TestTheWayBackFromAFailedRefresh(t *testing.T) {
	const oldImage, newImage = "db:1@sha256:aaa1", "db:1@sha256:bbb2"
	c := play(t, func(c *cluster) {
		c.digests = map[string]string{"db:1": "sha256:aaa1"}
		c.succeed("deploy shop db backup", "wait 2h")
		assert.Contains(t, c.succeed("orch stack refresh shop db"), "Nothing to refresh")

		c.digests["db:1"] = "sha256:bbb2"
		c.succeed("orch backup run shop/data")
		backup := c.State.View().BackupsOf("shop/data")[0]
		c.Break(newImage, "the migration has failed", -1, -1)
		c.Break(oldImage, "the data is from a newer version", -1, -1)
		output, err := c.run("orch stack refresh shop --timeout 1h")
		if !assert.Error(t, err) {
			return
		}
		restore := "`orch volume restore shop/data --backup " + backup.ShortID() + "`"
		assert.Contains(t, output+err.Error(), restore)
		c.succeed("wait 10m")
		status, _ := c.run("orch status shop")
		assert.Contains(t, status, restore)
		findings, _ := c.run("orch doctor")
		assert.Contains(t, findings, restore)

		steps := regexp.MustCompile("run `(orch stack stop.*?)`, then `(.*?)`, then `(.*?)`").FindStringSubmatch(status)
		if !assert.Len(t, steps, 4) {
			return
		}
		c.succeed(steps[1], steps[2]+" --yes")
		c.Mend(oldImage)
		c.succeed(steps[3], "wait 20m", "orch doctor")
		assert.Equal(t, oldImage, c.State.View().Service("shop/db").Spec.Task.Image)
	})
	require.NoError(t, c.fault)
}
