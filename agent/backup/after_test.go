package backup

import (
	"testing"

	"orch/engine/api"
)

// While runOverdue is busy with another volume, a new run may replace a command that it has listed.
func TestAnOverdueCommandIsNotConfusedWithTheNextRuns(t *testing.T) {
	h := newHost(t, nil)
	h.startTask()
	o := nextStep(h.newOrder(hooked(api.ConsistencyStop, "", "")), nil, api.BackupStop)
	h.order(o)
	h.until("the orders have arrived", func() bool { return h.node.loop.State().Orders != nil })
	current := due{Key: o.Run.VolumeKey, Run: o.Run.Id, Service: "db", Command: o.Run.Spec.After}
	h.check(h.node.saveDue(current))

	listed := current
	listed.Run = "earlier"
	h.node.runOrDrop(t.Context(), listed)
	if h.calls() != "" {
		t.Fatal("`after` has run before the backup has read the data")
	}
	h.order()
	h.called("after")
}
