package simulate

import "orch/engine/state"

// Serving returns how many slots of a service have a ready task that clients can reach. It asks the agents, whatever
// the state says.
func (w *World) Serving(service string) int { return len(w.ServingSlots(service)) }

// ServingSlots returns the ids of the slots that Serving counts.
func (w *World) ServingSlots(service string) map[string]bool {
	slots := map[string]bool{}
	for _, t := range w.State.View().TasksOf(service) {
		if a := w.agents[t.NodeId]; a != nil && !a.isDisconnected {
			if st := a.actual[t.Id]; st.GetReady() && !state.Ended(st.State) {
				slots[t.SlotId] = true
			}
		}
	}
	return slots
}
