package volumeorders

import (
	"testing"

	"orch/engine/api"
)

func TestAStopForABackupBringsAndReplacesNothing(t *testing.T) {
	for _, target := range []string{"", "n1"} {
		rows := Rows{Node: "n1", All: []*api.Volume{{
			Id: "shop/data", NodeId: "n1",
			Operation: &api.VolumeOperation{Kind: api.OperationBackup, Step: api.VolumeLastPass, Target: target},
		}}}
		if in, replaced := rows.Incoming("shop/data", 0), Replacements(nil).After(rows); in != nil || replaced != nil {
			t.Errorf("target %q: %v is incoming, %v are replaced", target, in, replaced)
		}
	}
}
