package clusterapi

import (
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/control"
	"orch/engine/control/status"
	"orch/engine/state"
)

func serviceStatus(v state.View, svc *api.Service, now time.Time) *api.ServiceStatus {
	s := status.Service(v, svc, now)
	addNextStart(v, svc, s, now)
	return s
}

// addNextStart completes the status of a service that has no task now but will need one, such as a sleeping service.
// Such a service counts as converged even if no node could start it. So that problem is also put in front of its
// warnings, which all clients show.
func addNextStart(v state.View, svc *api.Service, s *api.ServiceStatus, now time.Time) {
	s.NextStart = control.NextStart(v, svc, now)
	if s.NextStart.GetProblem() != "" && s.Converged {
		s.Warning = strings.TrimSuffix(s.NextStart.Problem+"; "+s.Warning, "; ")
	}
}
