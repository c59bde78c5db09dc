package reconcile

import (
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// assetsGraceEnd returns until when a draining task has to run for the assets of its version, or the zero time. It may
// have just served a page, whose script no task in rotation has.
func (s *service) assetsGraceEnd(t *api.Task) time.Time {
	grace := s.assetsGrace(t)
	if grace == 0 {
		return time.Time{}
	}
	hasSuccessor := false
	for _, other := range s.view.TasksOf(s.svc.Id) {
		if state.RotationOf(other) != state.In {
			continue
		}
		if other.Version == t.Version {
			return time.Time{} // that one has the same files
		}
		hasSuccessor = true
	}
	// Nodes only ask a draining task after another version has responded. And if the successor waits for this task to
	// stop, the service would be down for longer.
	if !hasSuccessor {
		return time.Time{}
	}
	return t.StopSince.AsTime().Add(grace)
}

// withdrawnAssetsGrace is enough for a browser to request the files that a page names.
const withdrawnAssetsGrace = time.Second

// assetsGrace returns for how long the assets of a draining task are needed, or 0.
func (s *service) assetsGrace(t *api.Task) time.Duration {
	if spec.HasAssets(s.svc.Spec) {
		return spec.AssetsGrace
	}
	// A strategy gives that time to the version that it replaces, but not to one that is rolled back or superseded.
	r := s.view.Rollout(s.svc.RolloutId)
	isWithdrawn := r != nil && (state.IsGoingBack(r) || t.Version != r.FromVersion)
	if len(s.svc.Spec.Routes) > 0 && isWithdrawn {
		return withdrawnAssetsGrace
	}
	return 0
}
