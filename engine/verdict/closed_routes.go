package verdict

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/internal/prose"
)

// WithClosedRoutes adds to the text of a cause, which may be "", which routes of some services an operator has closed.
// That is no fault, so their verdicts don't show it, but their clients are turned away all the same.
func WithClosedRoutes(why string, services ...*api.ServiceStatus) string {
	parts := []string{why}
	for _, s := range services {
		for _, text := range closedRoutes(s) {
			isSaid := strings.Contains(why, text) || slices.Contains(parts, text) // services may share a host name
			if !isSaid {
				parts = append(parts, text)
			}
		}
	}
	return strings.TrimPrefix(strings.Join(parts, "; "), "; ")
}

func closedRoutes(s *api.ServiceStatus) (texts []string) {
	hasNoReplicas := s.GetHealth().GetCause().GetCode() == api.CauseNoReplicas
	if hasNoReplicas && len(s.Urls) > 0 {
		texts = append(texts, s.Name+" has no replicas to serve "+prose.FirstFew(s.Urls))
	}
	if s.GetMaintenance() != "" {
		texts = append(texts, s.Maintenance)
	}
	return texts
}
