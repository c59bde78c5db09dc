package render

// This file shows verdicts as text. A cause may quote a task, so callers must escape what they get.

import (
	"cmp"
	"strings"

	"orch/cmd/internal/cli"
	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/control/status"
	"orch/engine/verdict"
)

// StackState returns the columns STATE and WHY of a stack.
func StackState(s *api.StackStatus) (state, why string) {
	v := verdict.OfStack(s)
	why = whyOf(v, func(cause *api.VerdictCause) string { return describeInStack(s, cause) })
	if why == "" && v.Change.State == api.ChangeProgressing {
		why = firstWarning(s)
	}
	if why == "" && s.Outcome == api.OutcomeSucceeded && isMeantToRun(s) {
		why = s.Reason // such as a failed job that the release has tolerated
	}
	return v.Entry().State, why
}

// describeInStack returns the text of a cause in a stack's verdict, with the hints of the service that it is about.
func describeInStack(s *api.StackStatus, cause *api.VerdictCause) string {
	for _, svc := range s.Services {
		if svc.Name == cause.GetService() && cause.GetText() != "" {
			return svc.Name + ": " + withHints(svc, cause.Text)
		}
	}
	return verdict.Describe(cause)
}

func firstWarning(s *api.StackStatus) string {
	for _, svc := range s.Services {
		if svc.Warning != "" {
			return svc.Name + ": " + svc.Warning
		}
	}
	return ""
}

// ServiceWhy returns the column WHY of a service. stack may be nil.
func ServiceWhy(stack *api.StackStatus, s *api.ServiceStatus) string {
	v := verdict.OfService(stack, s)
	// If the verdict has no cause, the reason may still have a remark, such as the time of a job's next run.
	why := cmp.Or(whyOf(v, (*api.VerdictCause).GetText), s.Reason)
	if verdict.IsMoveBlocked(s) {
		why = v.Change.Cause.GetText() // STATE already says "blocked"
	}
	if v.HasFault() && v.Change.State == api.ChangeFailedRestored && !repeats(v.Change.Cause, v.Health.Cause) {
		why += "; its last rollout was rolled back: " + v.Change.Cause.GetText()
	}
	if why == status.Symptom(s) || why == s.NextStart.GetProblem() {
		why = cmp.Or(s.Warning, why) // the warning starts with these, and may have more to say
	} else {
		why = withHints(s, why)
	}
	return verdict.WithClosedRoutes(why, s)
}

// withHints adds to the text of a cause what else the user of a service needs to understand it.
func withHints(s *api.ServiceStatus, text string) string {
	return status.Why(s, text+ComposeHint(s, text))
}

// ComposeHint returns the note on how orch differs from Compose, if a service needs it and a text lacks it, or else "".
func ComposeHint(s *api.ServiceStatus, text string) string {
	if s.UnlikeCompose && !strings.Contains(text, rollout.UnlikeCompose) {
		return rollout.UnlikeCompose
	}
	return ""
}

// whyOf returns the cause of the answer that the column STATE shows, or "". describe words that cause.
func whyOf(v verdict.Verdict, describe func(*api.VerdictCause) string) string {
	health := v.Health.Cause
	change := v.Change.Cause
	lead := ""
	if v.Change.State == api.ChangeBlocked || v.Change.State == api.ChangeQueued { // STATE has no word for these
		lead = verdict.ChangeWords(v.Change.State) + ": "
	}
	isStuck := v.Change.State == api.ChangeBlocked || v.Change.State == api.ChangeAwaitingOperator
	switch {
	case change.GetText() == "":
		return describe(health)
	case !v.Entry().IsAboutBadHealth():
		return lead + describe(change)
	case repeats(change, health):
		return lead + describe(health)
	// Bad health must not hide that a change won't go on by itself.
	case change.Code == api.CausePaused:
		return describe(health) + "; paused: " + verdict.Describe(change)
	case isStuck:
		return describe(health) + "; " + lead + verdict.Describe(change)
	}
	return describe(health)
}

// HealthLine returns a line such as "Health: down for 3m", followed by why unless that is "".
func HealthLine(v verdict.Verdict, why string) string {
	line := "Health: " + verdict.HealthWords(v.Health.State)
	if since := v.ShownStart(); since != nil {
		line += " for " + cli.Ago(since)
	}
	return strings.TrimSuffix(line+": "+why, ": ")
}

// ChangeLine returns a line such as "Change: blocked for 3m", followed by why unless that is "".
func ChangeLine(v verdict.Verdict, why string) string {
	line := "Change: " + verdict.ChangeWords(v.Change.State)
	switch {
	case v.Change.Since != nil && v.HasFailed():
		line += " " + cli.Ago(v.Change.Since) + " ago"
	case v.Change.Since != nil:
		line += " for " + cli.Ago(v.Change.Since)
	}
	return strings.TrimSuffix(line+": "+why, ": ")
}

// repeats reports whether a cause says nothing that another one doesn't. Either may be nil.
func repeats(cause, other *api.VerdictCause) bool {
	return strings.Contains(other.GetText(), cause.GetText())
}
