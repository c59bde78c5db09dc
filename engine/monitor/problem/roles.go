package problem

import (
	"fmt"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/verdict"
)

// examineRoles adds the roles of a service that no task has or that too many have, such as the primary of a database.
func (ev *Evidence) examineRoles(s *api.StackStatus, svc *api.ServiceStatus, add func(Finding)) {
	health := verdict.OfService(s, svc).Health
	if health.State == api.HealthStopped || health.State == api.HealthAsleep {
		return
	}
	id := spec.ServiceID(s.Stack, svc.Name)
	service := subject(KindService, id)
	advice := "run `orch ps " + id + "` and `orch logs " + id + "`"
	for _, r := range svc.Roles {
		switch {
		case len(r.Tasks) == 0 && svc.Running > 0: // otherwise the lack of tasks is reported
			f := service.finding(CodeRoleVacant, fmt.Sprintf("no task has the role %q", r.Name), advice).
				withLink(service).criticalIf(r.Single).asCause()
			if isReleasing(s) && health.Cause.GetCode() == api.CauseFirstStart {
				f.Severity = Transient
				f.hasNoEvent = ev.mayOnlyBeSlow(s, health)
			}
			add(ev.mentioningRestore(f))
		case len(r.Tasks) > 1 && r.Single:
			problem := fmt.Sprintf("only one task should have the role %q, but %s have it; its traffic goes to %s",
				r.Name, strings.Join(r.Tasks, " and "), r.Tasks[0])
			add(service.finding(CodeRoleShared, problem, advice).withLink(service).critical())
		}
	}
}
