package rollout

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/volume/place"
)

// hostPatience is how long the last host that could run a task may keep it from starting before
// that counts as the version's failure. Until then the host is blamed: its runtime is unavailable,
// its disk full.
const hostPatience = 30 * time.Second

// patienceWith returns hostPatience, or more if the task's runtime doesn't answer: it may only be slow.
func patienceWith(t *api.Task) time.Duration {
	if t.Status.UnobservedSince != nil {
		return healthyTimeout
	}
	return hostPatience
}

// examineHostFault judges a task that its host keeps from starting.
func (s *step) examineHostFault(t *api.Task) slotHealth {
	if deadline := t.Status.HostFaultSince.AsTime().Add(patienceWith(t)); s.now.Before(deadline) {
		return s.notReady(t, deadline)
	}
	if s.fitsElsewhere(t) {
		return s.notReady(t, time.Time{}) // reconcile moves it there
	}
	return slotHealth{verdict: slotFailed, why: "can't be started on any node" + s.because(t)}
}

// fitsElsewhere reports whether there is another node for task t whose host hasn't kept its version
// from starting.
func (s *step) fitsElsewhere(t *api.Task) bool {
	// Such a task has only one possible node: the node of its slot, or of its anchor.
	if s.svc.Spec.Mode == api.ModeGlobal || s.svc.Spec.GetPlacement().GetNear() != "" {
		return false
	}
	// The home is where the task's data needs it to run; it is nil without data.
	home := place.NewLedger(s.view).Home(s.svc, t)
	if home.IsFixed() {
		return false
	}
	_, faults := s.view.FailuresByNode(s.svc.Id, t.Version) // how many tasks each host can't start, by node id
	return slices.ContainsFunc(s.view.Nodes(), func(n *api.Node) bool {
		if faults[n.Id] > 0 || !s.takesTasks(n.Id) || !spec.CanRun(s.svc.Spec, n) {
			return false
		}
		// Slots that share a volume form a group, and the node has to suit all of them.
		return home == nil || home.Group.Suits(n) // any node suits a nil group
	})
}
