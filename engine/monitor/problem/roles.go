package problem

import (
	"fmt"
	"strings"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/spec"
)

// examineRoles adds what is wrong with a running service that has roles, such as a database with a primary. Such a
// service may refuse all work while it lacks a role or a replica. So each gap is a finding at once, even if
// status.Outage would still tolerate it. A gap that a release is expected to cause is only transient.
func (ev *Evidence) examineRoles(s *api.StackStatus, svc *api.ServiceStatus, add func(Finding)) {
	if len(svc.Roles) == 0 {
		return
	}
	if s.Stopped || s.Removed || svc.Want == 0 {
		return
	}
	id := spec.ServiceID(s.Stack, svc.Name)
	service := subject(KindService, id)
	isReleasing := s.Outcome == ""
	advice := "run `orch ps " + id + "` and `orch logs " + id + "`"
	if svc.Ready < svc.Want && status.Outage(s, svc, ev.Now) == "" { // otherwise examineOutage reports it
		problem := fmt.Sprintf("only %d of its %d tasks are ready: %s", svc.Ready, svc.Want, svc.Reason)
		f := service.finding(CodeServiceUnready, strings.TrimSuffix(problem, ": "), advice).withLink(service)
		// Tasks are expected to be missing during a release, but an update should only take one at a time.
		lacksSeveralInUpdate := svc.State == api.ServiceUpdating && svc.Want-svc.Ready > 1
		if isReleasing && !lacksSeveralInUpdate {
			f.Severity = Transient
		}
		add(f)
	}
	for _, r := range svc.Roles {
		switch {
		case len(r.Tasks) == 0 && svc.Running > 0: // otherwise the lack of tasks is reported
			f := service.finding(CodeRoleVacant, fmt.Sprintf("no task has the role %q", r.Name), advice).
				withLink(service).criticalIf(r.Single)
			if isReleasing && svc.State == api.ServiceStarting {
				f.Severity = Transient
			}
			add(f)
		case len(r.Tasks) > 1 && r.Single:
			problem := fmt.Sprintf("only one task should have the role %q, but %s have it; its traffic goes to %s",
				r.Name, strings.Join(r.Tasks, " and "), r.Tasks[0])
			add(service.finding(CodeRoleShared, problem, advice).withLink(service).critical())
		}
	}
}
