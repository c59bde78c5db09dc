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
		return healthyWithin
	}
	return hostPatience
}

// fitsElsewhere reports whether there is another node for task t whose host hasn't kept its version
// from starting.
func (s *step) fitsElsewhere(t *api.Task) bool {
	if s.svc.Spec.Mode == api.ModeGlobal || s.svc.Spec.GetPlacement().GetNear() != "" {
		return false
	}
	home := place.NewLedger(s.view).Home(s.svc, t)
	if home.IsFixed() {
		return false
	}
	_, faults := s.view.FailuresByNode(s.svc.Id, t.Version)
	return slices.ContainsFunc(s.view.Nodes(), func(n *api.Node) bool {
		return faults[n.Id] == 0 && n.Status == api.NodeUp && n.Availability == api.NodeActive &&
			spec.CanRun(s.svc.Spec, n) && (home == nil || home.Group.Suits(n))
	})
}
