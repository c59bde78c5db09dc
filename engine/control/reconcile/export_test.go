package reconcile

import (
	"time"

	"orch/engine/api"
	"orch/engine/state"
)

// Pairs exports pairs to tests.
var Pairs = pairs

// AllSlots is like Service, but leaves no slot out.
func AllSlots(v state.View, svc *api.Service, followed state.NodeProgress, now time.Time) *Plan {
	s := newService(v, svc, followed, now)
	s.load(s.fullScope())
	return s.plan()
}
