package render

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/verdict"
)

// IsAsleep reports whether autoscale has taken a service down to no tasks.
func IsAsleep(s *api.ServiceStatus) bool {
	// One that is waking up has the health "asleep", but wants a task. One that no node could wake is down.
	health := verdict.OfService(nil, s).Health.State
	hasNoTasks := s.Want == 0 && s.Running == 0
	maySleep := health == api.HealthAsleep || health == api.HealthDown
	return hasNoTasks && maySleep
}

// Bounds returns the counts that an autoscale allows: "0 to 20 tasks".
func Bounds(a *api.AutoscaleSpec) string {
	return fmt.Sprintf("%d to %s", a.Min, cli.Counted(int(a.Max), "task"))
}

// Policy returns the policy of an autoscale with its parameters, or "" if it has none.
func Policy(a *api.AutoscaleSpec) string {
	if a.ParamsJson == "" || a.ParamsJson == "{}" {
		return a.Policy
	}
	return a.Policy + " with " + Params(a.ParamsJson)
}

// PinnedText says that the count of a service is pinned, and how to end that.
func PinnedText(id string, count int32) string {
	return fmt.Sprintf("pinned at %s until `orch service scale %s --auto`", cli.Counted(int(count), "task"), id)
}

// autoscaleText returns who decides the count of a service with autoscale.
func autoscaleText(stack string, s *api.ServiceStatus) string {
	text := "autoscales from " + Bounds(s.Autoscale)
	switch {
	case s.Pinned:
		return PinnedText(stack+"/"+s.Name, s.Want)
	case IsAsleep(s):
		return "asleep; " + text
	}
	return text
}

// printAutoscale prints the bounds and policies of the services that a plan creates or updates.
func printAutoscale(out io.Writer, p *api.Plan) {
	var lines []string
	for _, svc := range p.Spec.GetServices() {
		isChange := func(c *api.Change) bool { return c.Kind == api.KindService && c.Name == svc.Name }
		if svc.Autoscale == nil || !slices.ContainsFunc(p.Changes, isChange) {
			continue
		}
		text := Bounds(svc.Autoscale)
		if svc.Autoscale.Policy != "" {
			text += ", by " + Policy(svc.Autoscale)
		}
		lines = append(lines, "  "+svc.Name+": "+term.Line(text))
	}
	if len(lines) > 0 {
		fmt.Fprintf(out, "\nAutoscaling:\n%s\n", strings.Join(lines, "\n"))
	}
}
