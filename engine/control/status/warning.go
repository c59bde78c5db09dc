package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
)

// fullWarning returns "SYMPTOM; OTHERS; MAINTENANCE", without the parts that are empty. OtherWarning is its inverse.
func fullWarning(s *api.ServiceStatus, others ...string) string {
	all := slices.Concat([]string{Symptom(s)}, others, []string{s.Maintenance})
	return strings.Join(slices.DeleteFunc(all, func(text string) bool { return text == "" }), "; ")
}

// Symptom returns the part of a service's warning that says why its clients fail, or "".
func Symptom(s *api.ServiceStatus) string {
	if i := slices.IndexFunc(s.Problems, func(p *api.ServiceProblem) bool { return !p.Note }); i >= 0 {
		return s.Problems[i].Text
	}
	return ""
}

// OtherWarning returns a service's warning without the parts that have their own fields.
func OtherWarning(s *api.ServiceStatus) string {
	rest := s.Warning
	// Package verdict puts the problem of the next start in front of the full warning.
	for _, part := range []string{s.NextStart.GetProblem(), Symptom(s)} {
		rest = strings.TrimPrefix(strings.TrimPrefix(rest, part), "; ")
	}
	return strings.TrimSuffix(strings.TrimSuffix(rest, s.Maintenance), "; ")
}

const onlySurgeWarning = "none of its regular tasks is ready, so its rollout's new ones get all requests"

// Why returns what a table says about a service: the given reason, or else its warning. A rollout always has a reason,
// which must not hide that its new tasks already get all requests.
func Why(s *api.ServiceStatus, reason string) string {
	if reason != "" && s.OnlySurgeServes {
		return onlySurgeWarning + "; " + reason
	}
	return cmp.Or(reason, s.Warning)
}

// firstWarning returns the first of these warnings that applies to the service, or "". Closed ports come before all
// others, even if they are shown as the service's reason instead.
func (s *summary) firstWarning() string {
	if s.closed.text != "" {
		return s.closedPortsWarning()
	}
	return cmp.Or(
		s.alertWarning(),
		s.noRoomWarning(),
		s.outdatedAgentsWarning(),
		s.mixedImagesWarning(),
		s.missingPlatformWarning(),
		s.unkeptDataWarning(),
		s.networkSwitchWarning(),
		s.failedOnSchedule(),
	)
}

func (s *summary) closedPortsWarning() string {
	if s.obstacle == closedPort {
		return "" // it would repeat the reason
	}
	return s.closed.text
}

// alertWarning returns the alerts of the service that are raised, or "".
func (s *summary) alertWarning() string {
	var all []string
	for _, a := range s.svc.Alerts {
		all = append(all, fmt.Sprintf("alert %s: %s", a.Name, a.Reason))
	}
	return strings.Join(all, "; ")
}

const scheduledRunWarning = "its last scheduled run failed: "

// WarnsOfScheduledRun reports whether the warning of a job is that its last scheduled run has failed.
func WarnsOfScheduledRun(s *api.ServiceStatus) bool {
	return strings.HasPrefix(OtherWarning(s), scheduledRunWarning)
}

// failedOnSchedule returns a warning if the newest run of a job was a scheduled one that failed, or "". No release
// waits for such a run, so nothing else would report it.
func (s *summary) failedOnSchedule() string {
	if s.State != api.ServiceFailed || s.svc.Spec.GetJob().GetSchedule() == "" {
		return ""
	}
	if r := s.svc.Run; r.GetTrigger() != api.TriggerOperator && r.GetOutcome() == api.OutcomeFailed {
		return scheduledRunWarning + s.Reason
	}
	return ""
}
