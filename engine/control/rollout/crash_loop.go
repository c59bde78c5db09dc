package rollout

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
)

// crashLoopWindow is the time within which two failures in a slot are a crash loop. Kubernetes resets its
// CrashLoopBackOff after as long.
const crashLoopWindow = 10 * time.Minute

// addCrashLoops adds slots to failed whose new tasks keep failing, unless they were counted before. Without it, a
// version that crashes just after `monitor` would replace all tasks, and succeed. failed has the reasons by slot id.
// All slots are examined, including earlier batches.
func (s *step) addCrashLoops(failed map[string]string) {
	// The state keeps this count, so the usual case without any failure reads no slot.
	failuresByNode, _ := s.view.FailuresByNode(s.svc.Id, s.target())
	if len(failuresByNode) == 0 || s.rollout.Phase != api.PhaseForward {
		return
	}
	for _, slot := range slices.Concat(s.regularSlots(), s.surgeSlots()) {
		if failed[slot.Id] != "" {
			continue
		}
		if recent := s.recentFailures(slot); len(recent) > 1 && !slices.Contains(s.failedSlots(), slot.Id) {
			last := slices.MaxFunc(recent, func(a, b *api.Task) int { return cmp.Compare(a.Attempt, b.Attempt) })
			failed[slot.Id] = "keeps failing: " + howFailed(last)
		}
	}
}

// recentFailures returns the tasks of this rollout in a slot that have failed within crashLoopWindow.
func (s *step) recentFailures(slot *api.Slot) (all []*api.Task) {
	for _, t := range s.view.TasksIn(slot.Id) {
		hasFailed := t.Status.GetState() == api.TaskState_TASK_STATE_FAILED
		if hasFailed && s.hasCreated(t) && s.now.Sub(t.Status.StateSince.AsTime()) < crashLoopWindow {
			all = append(all, t)
		}
	}
	return all
}

func howFailed(t *api.Task) string {
	return cmp.Or(api.Failure(t), fmt.Sprintf("exited with code %d", t.Status.ExitCode))
}
