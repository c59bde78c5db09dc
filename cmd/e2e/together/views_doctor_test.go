package together

import (
	"context"
	"slices"
	"time"

	"orch/cmd/internal/doctor"
	"orch/engine/api"
	"orch/engine/monitor/problem"
	"orch/engine/spec"
	"orch/engine/verdict"
)

// concern is the most that doctor says about a stack.
type concern int

const (
	noFinding concern = iota
	aNote
	aProblem
)

func (c concern) String() string { return []string{"nothing", "a note", "a problem"}[c] }

// concernOfStack follows docs/reference/health.md: doctor looks up the change and each health separately.
func concernOfStack(stack *api.StackStatus, now time.Time) concern {
	change := verdict.Verdict{Health: &api.HealthVerdict{State: api.HealthOK}, Change: stack.Change}
	most := concernAfter(change.Entry(), now.Sub(stack.Change.Since.AsTime()))
	if stack.Health.State == api.HealthStopped {
		most = max(most, aNote) // it may have no service left
	}
	for _, s := range stack.Services {
		if verdict.OfService(stack, s).NeedsOperator() {
			return aProblem // even while the rest of its release is still being rolled back
		}
		most = max(most, concernOfHealth(stack, s, now))
	}
	return most
}

func concernOfHealth(stack *api.StackStatus, s *api.ServiceStatus, now time.Time) concern {
	health := verdict.Verdict{Health: s.Health, Change: &api.ChangeVerdict{State: api.ChangeNone}}
	// Only a release or autoscale gets time to start tasks.
	getsTime := stack.Outcome == "" || s.State == api.ServiceScaling
	isOnItsWay := s.Change.State == api.ChangeProgressing || s.Change.State == api.ChangeQueued
	if getsTime && isOnItsWay {
		health.Change = s.Change
	}
	if s.Health.Since == nil {
		return concernAfter(health.Entry(), 0)
	}
	return concernAfter(health.Entry(), now.Sub(s.Health.Since.AsTime()))
}

func concernAfter(e verdict.Entry, age time.Duration) concern {
	switch {
	case e.Tone == verdict.Good:
		return noFinding
	case age < e.NoteFor:
		return aNote
	}
	return aProblem
}

// verdictCodes has the findings that show a verdict. Doctor also has others, such as about backups.
var verdictCodes = []problem.Code{
	problem.CodeServiceUnready, problem.CodeServiceFailing, problem.CodeReleaseFailed, problem.CodeReleaseHalted,
	problem.CodeChangeBlocked, problem.CodeStackChanging, problem.CodeStackIdle,
}

func (c *cluster) checkDoctor(ctx context.Context, stacks []*api.StackStatus, want map[string]concern) {
	report, err := doctor.Examine(ctx, c.client(admin), doctor.Options{SkipNetworks: true})
	if c.check(err); err != nil {
		return
	}
	var all []problem.Finding
	for _, f := range slices.Concat(report.Findings, report.Notes, report.Acknowledged) {
		all = append(all, f)
		all = append(all, f.Consequences...)
	}
	for _, stack := range stacks {
		got := noFinding
		for _, f := range all {
			got = max(got, concernOfFinding(f, stack))
		}
		if got != want[stack.Stack] {
			c.failf("doctor has %s where the table has %s: %s has %v, and doctor finds %v",
				got, want[stack.Stack], stack.Stack, verdict.OfStack(stack), all)
		}
	}
}

// concernOfFinding returns what a finding says about the verdicts in a stack.
func concernOfFinding(f problem.Finding, stack *api.StackStatus) concern {
	// A scheduled run that has failed, and a lack of room for autoscale, are reported as the service's warning.
	isItsWarning := func(s *api.ServiceStatus) bool {
		mayWarn := (s.Mode == api.ModeJob || s.Autoscale != nil) && s.Health.State == api.HealthDegraded
		isAboutIt := f.Subject.ID == spec.ServiceID(stack.Stack, s.Name)
		return mayWarn && verdict.OfService(stack, s).HasFault() && isAboutIt && f.Code == problem.CodeServiceWarning
	}
	showsVerdict := slices.Contains(verdictCodes, f.Code) || slices.ContainsFunc(stack.Services, isItsWarning)
	switch {
	case f.Subject.Stack != stack.Stack || !showsVerdict:
		return noFinding
	case f.Severity == problem.Note:
		return aNote
	}
	return aProblem
}
