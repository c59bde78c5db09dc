package reconcile

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state"
)

// Without a health check, a task that joins or replaces others is only ready once it listens where they do. Declaring a
// port isn't enough to be held to it, because some only open on demand, such as a debugger's.

// awaitedPorts returns the routed and published ports that the next task of a slot has to open. If there are none, its
// clients are other services, and may move to another port with the same release. So any port will do.
func (s *service) awaitedPorts(slot *api.Slot) (awaited []uint32) {
	served := api.ServedPorts(s.svc.Spec.Ports, s.svc.Spec.Routes)
	if len(served) == 0 && s.svc.Spec.Update.GetOrder() == api.OrderStartFirst {
		served = []uint32{api.AnyPort}
	}
	if len(served) == 0 || !s.view.Stack(s.svc.Stack).GetSelfHealing() {
		return nil
	}
	for _, port := range s.exampleFor(slot).GetStatus().GetOpenPorts() {
		if slices.Contains(served, port) {
			awaited = append(awaited, port)
		}
	}
	return awaited
}

// exampleFor returns the serving task that the next one of a slot should resemble, or nil. A restart after a crash has
// none: no task stops for it, and proxies hold connections until it listens.
func (s *service) exampleFor(slot *api.Slot) *api.Task {
	if tasks := s.tasks[slot.Id]; len(tasks) > 0 {
		if i := slices.IndexFunc(tasks, state.Serving); i >= 0 {
			return tasks[i]
		}
		return nil
	}
	return s.listener.get(func() *api.Task {
		for t := range s.view.EachTaskOf(s.svc.Id) {
			if state.Serving(t) {
				return t
			}
		}
		return nil
	})
}
