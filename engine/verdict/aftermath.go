package verdict

import (
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/control/status"
	"orch/engine/state/phrase"
)

// Aftermath is what an operator needs to know after a failed release.
type Aftermath struct {
	// Serving says what runs now: "release 2 is serving and healthy". It is empty if no release has succeeded, or if
	// the engine is too old to tell.
	Serving string
	Healthy bool   // all services are healthy
	Failure string // "release 3 was rolled back"
	Reason  string // it may quote a task, so callers must escape it
	Log     string // id of the task, or else the service, whose log to read; empty: unknown
}

// AftermathOf returns the aftermath of a stack's release, or nil unless that was rolled back, has failed or is paused.
// It needs only the status, so that all clients say the same.
func AftermathOf(s *api.StackStatus) *Aftermath {
	if !status.HasAftermath(s) {
		return nil
	}
	if v := OfStack(s); !v.HasFailed() && v.Change.State != api.ChangeAwaitingOperator {
		return nil // the stack has recovered, as when a missing image has arrived
	}
	a := &Aftermath{
		Failure: fmt.Sprintf("release %d %s", s.Release, phrase.Outcome(s.Outcome)),
		Reason:  rollout.Readable(s.Reason), Log: s.FailedLog,
	}
	if isTask := strings.Contains(a.Log, "#"); isTask { // the reason needn't name the task's log as well
		a.Reason = strings.Replace(a.Reason, phrase.Text(phrase.MoreInLogs(a.Log, nil)), "", 1)
	}
	var unhealthy []string
	for _, svc := range s.Services {
		if !OfService(s, svc).IsHealthy() {
			unhealthy = append(unhealthy, svc.Name)
		}
	}
	a.Healthy = len(unhealthy) == 0
	if s.StableRelease != 0 {
		a.Serving = describeStable(s, unhealthy)
	}
	return a
}

// describeStable says how far the last release that succeeded is what runs now.
func describeStable(s *api.StackStatus, unhealthy []string) string {
	servesStable := func(svc *api.ServiceStatus) bool {
		return svc.Mode != api.ModeJob && !slices.Contains(s.Ahead, svc.Name)
	}
	text := fmt.Sprintf("release %d is the last that succeeded", s.StableRelease)
	if len(unhealthy) == 0 && slices.ContainsFunc(s.Services, servesStable) {
		text = fmt.Sprintf("release %d is serving and healthy", s.StableRelease)
	}
	var exceptions []string
	if len(s.Ahead) > 0 {
		exceptions = append(exceptions, describeAhead(s))
	}
	if len(unhealthy) > 0 {
		exceptions = append(exceptions, namesAre(unhealthy)+" not healthy")
	}
	if len(exceptions) > 0 {
		text += ", but " + strings.Join(exceptions, " and ")
	}
	return text
}

// describeAhead names the services that have their version from a release after the stable one.
func describeAhead(s *api.StackStatus) string {
	var newest uint64
	for _, svc := range s.Services {
		if !slices.Contains(s.Ahead, svc.Name) {
			continue
		}
		// If that release was an operator's rollback (Plain) which wasn't given up (Kept), the version is an older one.
		if svc.Rollout.GetPlain() && !svc.Rollout.Kept {
			return namesAre(s.Ahead) + " rolled back to an earlier version"
		}
		newest = max(newest, svc.Release)
	}
	if len(s.Ahead) > 1 { // they may have them from different releases
		return fmt.Sprintf("%s on newer versions (up to release %d)", namesAre(s.Ahead), newest)
	}
	return fmt.Sprintf("%s on a newer version (from release %d)", namesAre(s.Ahead), newest)
}

// Summary returns what serves and what failed, without the reason.
func (a *Aftermath) Summary() string { return strings.TrimPrefix(a.Serving+"; "+a.Failure, "; ") }

// OwnReason returns the reason of a service, or "" if the reason of the stack's release covers it.
func OwnReason(stack *api.StackStatus, s *api.ServiceStatus) string {
	v := OfService(stack, s)
	if stack.Phase == api.PhaseRollback && v.Change.State == api.ChangeFailedRestored && v.IsHealthy() {
		return "" // it has merely gone back with its release
	}
	quoted := phrase.Quote(s.Reason)
	repetitions := []string{
		s.Reason,
		phrase.Text(phrase.StepFailed(s.Name, quoted)),
		phrase.Text(phrase.CannotGoBack(s.Name, quoted)),
	}
	if slices.Contains(repetitions, stack.Reason) {
		return ""
	}
	return rollout.Readable(s.Reason)
}

// namesAre returns the start of a sentence about one or more services.
func namesAre(names []string) string {
	switch len(names) {
	case 1:
		return names[0] + " is"
	case 2:
		return names[0] + " and " + names[1] + " are"
	}
	return fmt.Sprintf("%s and %d other services are", names[0], len(names)-1)
}
