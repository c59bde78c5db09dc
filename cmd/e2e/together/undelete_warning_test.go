package together

import (
	"slices"
	"testing"
)

func TestAnUndeleteSaysWhatItsNodesKeepFromStarting(t *testing.T) {
	const restore = "orch volume restore shop --at 30s"
	const move = "orch volume move shop/data n3"
	const undelete = "orch volume undelete shop => "
	for name, script := range map[string][]string{
		"the node of the database is paused": {
			restore, "orch node pause n2",
			undelete + `node "n2" is paused, so shop/db.1 and shop/member.\d can't start until you run ` +
				"`orch node activate n2`",
			"orch node activate n2", "wait 1m", "has shop/db.1",
		},
		"the node of a paused service is drained": {
			restore, "orch node drain n3", undelete + `node "n3" is drained, so shop/member.\d can't start`,
		},
		"the node that the data has left is drained": {
			move, "orch node drain n2", undelete + `node "n2" is drained, so shop/db.1 can't start`,
		},
		"the node that the data has left is down": {
			move, "down n2", undelete + `node "n2" is down, so shop/db.1 can't start until it is back`,
			"up n2",
		},
	} {
		t.Run(name, func(t *testing.T) {
			expectAll(t, slices.Concat([]string{"deploy shop members db backup history", "wait 2m"}, script))
		})
	}
}
