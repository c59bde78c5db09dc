package together

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"orch/engine/api"
)

func TestAMoveOnlyRaisesAnAlarmBeyondItsMaxStop(t *testing.T) {
	for maxStop, wantsAlarm := range map[string]bool{"5m": false, "20s": true} {
		sent := messages(t, func(c *examined) {
			c.do("deploy shop db", 3*time.Minute)
			c.Hold("shop/db.1#2", api.TaskState_TASK_STATE_RUNNING)
			c.do("orch volume move shop/data --detach --max-stop "+maxStop, 100*time.Second)
			c.EndHold("shop/db.1#2")
			c.do("wait 1s", 10*time.Minute)
		})
		assert.Equal(t, wantsAlarm, len(sent) > 0, "--max-stop %s: %q", maxStop, sent)
	}
}
