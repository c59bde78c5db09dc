package problem

import (
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/verdict"
	"orch/internal/prose"
)

// blockedFinding returns the finding about a stack whose change can't go on.
func (ev *Evidence) blockedFinding(s *api.StackStatus, v verdict.Verdict) Finding {
	cause := v.Change.Cause
	id := spec.ServiceID(s.Stack, cause.GetService())
	service := subject(KindService, id)
	// A rollout has a deadline, and its failure has an event. This one is only needed if nothing ends the wait.
	f := subject(KindStack, s.Stack).finding(CodeChangeBlocked, describeChange(s, v), "run `orch explain "+id+"`").
		withLink(service).planned()
	if !v.IsChangeProblem(ev.Now) {
		f.Severity = Note
	}
	sharesCause := func(svc *api.ServiceStatus) bool {
		return svc.Name == cause.GetService() && verdict.OfService(s, svc).Health.Cause.GetCode() == cause.GetCode()
	}
	if slices.ContainsFunc(s.Services, sharesCause) {
		return f.causedBy(service)
	}
	return ev.blame(f, cause)
}

func describeChange(s *api.StackStatus, v verdict.Verdict) string {
	what := "a change"
	if isReleasing(s) {
		what = fmt.Sprintf("release %d", s.Release)
	}
	how := verdict.ChangeWords(v.Change.State)
	if isReleasing(s) && s.Phase == api.PhaseRollback {
		what = "the rollback of " + what
	}
	return strings.TrimSuffix(fmt.Sprintf("%s is %s: %s", what, how, verdict.Describe(v.Change.Cause)), ": ")
}

func isReleasing(s *api.StackStatus) bool { return s.Outcome == "" }

// examineRoutine adds one note for all that is going as intended in a stack: its open change, and its idle services.
func (ev *Evidence) examineRoutine(s *api.StackStatus, v verdict.Verdict, add func(Finding)) {
	code := CodeStackIdle
	parts := describeIdle(s)
	hasOtherFinding := v.NeedsOperator() || v.Change.State == api.ChangeBlocked
	isChanging := v.Change.State != api.ChangeNone && !hasOtherFinding
	if isChanging {
		code = CodeStackChanging
		parts = append(parts, describeChange(s, v))
	}
	if len(parts) == 0 {
		return
	}
	stack := subject(KindStack, s.Stack)
	f := stack.finding(code, strings.Join(parts, "; "), "`orch status "+s.Stack+"` shows more").withLink(stack)
	f.Severity = Note
	if isChanging && v.IsChangeProblem(ev.Now) {
		f.Severity = Warning
	}
	add(f)
}

// describeIdle says which services of a stack aren't meant to run now.
func describeIdle(s *api.StackStatus) (parts []string) {
	switch {
	case s.Removed:
		return []string{"it is being removed"}
	case s.Stopped:
		return []string{"it is stopped"}
	}
	names := map[string][]string{} // by health
	for _, svc := range s.Services {
		health := verdict.OfService(s, svc).Health.State
		names[health] = append(names[health], svc.Name)
	}
	for _, health := range []string{api.HealthAsleep, api.HealthStopped} {
		switch idle := names[health]; {
		case len(idle) == 1:
			parts = append(parts, idle[0]+" is "+health)
		case len(idle) > 1:
			parts = append(parts, prose.FirstFew(idle)+" are "+health)
		}
	}
	return parts
}

// IsRoutine reports whether a finding is a note on something that is going as intended. Only doctor lists those.
func (f Finding) IsRoutine() bool {
	return f.Severity == Note && slices.Contains([]Code{CodeStackIdle, CodeStackChanging, CodeRestoreRunning}, f.Code)
}
