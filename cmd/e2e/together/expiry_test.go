package together

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// doctorAfter runs lines that may fail, and returns doctor's report on one line.
func (c *cluster) doctorAfter(lines ...string) string {
	for _, line := range lines {
		c.run(line)
	}
	report, _ := c.run("orch doctor")
	return strings.Join(strings.Fields(report), " ")
}

func TestAdviceExpiresWithItsReason(t *testing.T) {
	for name, test := range map[string]struct{ before, advice, change string }{
		"a canary misses its deadline": {
			"deploy shop canary; deploy shop canary tag=2; wait 7h", "orch rollout promote", "wait 50h",
		},
		"the target of a failed restore works again": {
			"deploy shop db backup; wait 2h; target fails; orch volume restore shop/data; wait 2m",
			"orch volume restore", "target works; orch backup run shop/data; orch backup verify shop/data",
		},
		"the node of a failed recovery returns": {
			"deploy shop db backup; wait 2h; down n1; wait 10m; target fails; orch volume recover shop/data; wait 2m",
			"its recovery failed", "up n1; wait 2m",
		},
	} {
		c := play(t, func(c *cluster) {
			assert.Contains(t, c.doctorAfter(strings.Split(test.before, "; ")...), test.advice, name)
			assert.NotContains(t, c.doctorAfter(strings.Split(test.change, "; ")...), test.advice, name)
		})
		require.NoError(t, c.fault)
	}
}

func TestAnAbortedRolloutHasNoLogToRead(t *testing.T) {
	c := play(t, func(c *cluster) {
		c.succeed("deploy shop canary")
		report := c.doctorAfter("deploy shop canary tag=2", "orch rollout abort shop/web", "wait 5m")
		assert.Contains(t, report, "aborted by")
		assert.NotContains(t, report, "orch logs")
	})
	require.NoError(t, c.fault)
}

func TestARetryRepeatsTheFailedRequest(t *testing.T) {
	for script, retry := range map[string]string{
		"deploy shop db; orch volume move shop/data n3 --detach &; down n3; wait 10m; up n3": "move shop/data n3",

		"deploy shop db backup uploads copies=per_node; wait 2h; target fails; " +
			"orch volume restore shop/uploads --from n2 --as shop/data": `restore \S+ --backup \S+ --as shop/data`,
	} {
		c := play(t, func(c *cluster) {
			report := c.doctorAfter(append(strings.Split(script, "; "), "wait 2m", "target works")...)
			command := regexp.MustCompile("orch volume " + retry + "[^`]*").FindString(report)
			if assert.NotEmpty(t, command, report) {
				c.succeed(command)
				assert.NotContains(t, c.doctorAfter("wait 2m"), command)
			}
		})
		require.NoError(t, c.fault)
	}
}

func TestAFailedReplayIsOnlyRepeatedWhileItHasAHistory(t *testing.T) {
	for change, advice := range map[string]string{
		"orch stack rm shop":    `resolve this first: stack "shop" isn't deployed`,
		"deploy shop db backup": "uses the backups, as the stack has no history any more",
	} {
		c := play(t, func(c *cluster) {
			report := c.doctorAfter("deploy shop db backup history", "orch stack stop shop", "wait 1m",
				"orch volume restore shop --at 1s --detach", "wait 30s")
			assert.Contains(t, report, "tries again")
			report = c.doctorAfter(change, "wait 30s")
			assert.NotContains(t, report, "tries again")
			assert.Contains(t, report, advice)
		})
		require.NoError(t, c.fault)
	}
}
