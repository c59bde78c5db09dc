package status

import (
	"fmt"
	"slices"
	"strings"
)

// inMaintenance returns which host names of the service's routes are in maintenance, or "".
func (s *summary) inMaintenance() string {
	if s.svc.Removed {
		return ""
	}
	var hosts, all []string
	for _, r := range s.svc.Spec.GetRoutes() {
		if s.view.Maintenance(r.Host) == nil || slices.Contains(hosts, r.Host) {
			continue
		}
		hosts = append(hosts, r.Host)
		all = append(all, fmt.Sprintf("%s is in maintenance until `orch route maintenance off %[1]s`", r.Host))
	}
	if len(all) == 0 {
		return ""
	}
	// Nodes with an older orch may have joined since the maintenance began.
	if old := s.view.IgnoringMaintenance(); len(old) > 0 {
		all = append(all, fmt.Sprintf("orch on %s is too old for that, and still serves it: run `orch upgrade`",
			strings.Join(old, ", ")))
	}
	return strings.Join(all, "; ")
}
