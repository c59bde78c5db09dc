package verdict

import "orch/engine/api"

// UnservedSlots returns how many of a service's slots have no task that serves.
func UnservedSlots(stack *api.StackStatus, s *api.ServiceStatus) int32 {
	return max(s.Want-OfService(stack, s).Health.GetServing(), 0)
}
