package draft

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/prose"
)

// warnOfRotationGaps names the services that get a secret's new value after a service that they depend on. orch can't
// tell whether the secret is that service's password, so the warning has a condition.
func (d *Draft) warnOfRotationGaps() {
	if d.KeepStopped {
		return // all services start with the new value
	}
	replaced := filter(d.Release.Spec.Services, d.replacesTasksOf)
	for _, server := range replaced {
		if hasLibraryScripts(server) {
			continue // it either has no gap, or findLibraryLockouts reports that
		}
		clients := filter(replaced, func(svc *api.ServiceSpec) bool {
			return slices.Contains(spec.Needs(svc), server.Name)
		})
		if len(clients) > 0 {
			d.warnf("Service %s gets the new value first. If that is its password, the old tasks of %s can't log in "+
				"from then until they are replaced.%s", server.Name, prose.List(spec.Names(clients)),
				d.adviceToHurry(clients))
		}
	}
}

// adviceToHurry returns a sentence for each service whose strategy may keep clients on its old tasks for a while. A
// strategy can't see that those fail if they answer with status 200, as many error pages do.
func (d *Draft) adviceToHurry(services []*api.ServiceSpec) (text string) {
	for _, svc := range services {
		if svc.Update.GetStrategy() != "" {
			text += fmt.Sprintf(" Once the rollout of %[2]s has begun, `orch rollout promote %[1]s/%[2]s --full` "+
				"skips its waits.", d.Release.Stack, svc.Name)
		}
	}
	return text
}

// replacesTasksOf reports whether a completed draft replaces the tasks of a service that isn't a job.
func (d *Draft) replacesTasksOf(svc *api.ServiceSpec) bool {
	return slices.ContainsFunc(d.Changes, func(c *api.Change) bool {
		return c.Kind == api.KindService && c.Name == svc.Name && c.Effect == api.EffectRollout
	})
}
