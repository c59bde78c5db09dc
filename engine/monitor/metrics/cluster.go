package metrics

import (
	"cmp"
	"crypto/x509"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/monitor/problem"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/verdict"
)

var (
	nodes  = gauge("nodes", "Number of nodes by state: up, down or joining.", "state")
	nodeUp = gauge("node_up", "Whether a node is up: 1 or 0.", "node", "role")
	wanted = gauge("service_tasks_wanted",
		"Number of tasks that a service should have. Jobs and stopped stacks are left out.", "stack", "service")
	ready  = gauge("service_tasks_ready", "Number of these tasks that are ready.", "stack", "service")
	asleep = gauge("service_asleep", "Whether a service with autoscale is asleep: 1 or 0.", "stack", "service")
	tasks  = gauge("service_tasks", "Number of tasks of a service by state, without ended ones.",
		"stack", "service", "state")
	rollouts = gauge("service_rollout",
		"Always 1; the label has the state of a service's newest rollout: in_progress, succeeded, paused, failed, "+
			"rolled_back, needs_operator or superseded.",
		"stack", "service", "state")
	problems = gauge("problem", "Always 1, for each finding of `orch doctor`.",
		"code", "severity", "kind", "subject", "stack")
	acknowledged = gauge("problem_acknowledged", "Always 1, for each of these findings that is acknowledged.",
		"code", "severity", "kind", "subject", "stack")
	expiry = gauge("certificate_expiry_timestamp_seconds",
		"When a certificate expires: that of a node, of a route's host name, or the cluster's CA.", "kind", "name")
)

// inProgress is the state of a rollout without an outcome.
const inProgress = "in_progress"

func (c *Cluster) collect(out samples, now time.Time) {
	counts := map[string]int{api.NodeUp: 0, api.NodeDown: 0, api.NodeJoining: 0}
	for _, n := range c.View.Nodes() {
		counts[n.Status]++
		out.flag(nodeUp, n.Status == api.NodeUp, n.Name, api.RoleName(n.Role))
		if until := n.Facts.GetCertificateUntil(); until != nil {
			out.add(expiry, float64(until.Seconds), "node", n.Name)
		}
	}
	for state, n := range counts {
		out.add(nodes, float64(n), state)
	}
	for _, cert := range c.View.Certificates() {
		if cert.ExpiresAt != nil && cert.UnusedSince == nil {
			out.add(expiry, float64(cert.ExpiresAt.Seconds), "route", cert.Name)
		}
	}
	if root, err := x509.ParseCertificate(c.View.Cluster().GetTrust().GetCurrent().GetCertificate()); err == nil {
		out.add(expiry, float64(root.NotAfter.Unix()), "ca", c.View.Cluster().Name)
	}
	judge := verdict.NewJudge(c.View, now)
	for _, row := range c.View.Stacks() {
		stack := judge.Stack(row.Name)
		out.verdicts(stack)
		for _, s := range stack.Services {
			c.service(out, c.View.Service(spec.ServiceID(row.Name, s.Name)), s)
		}
	}
	c.problems(out)
	c.volumes(out)
	c.backups(out, now)
	c.usage(out)
}

// problems adds the findings with their consequences. Several may have the same labels, which would fail the scrape, so
// duplicates are removed.
func (c *Cluster) problems(out samples) {
	counts := map[[5]string]bool{} // whether a finding with these labels isn't acknowledged
	for _, f := range problem.Unfold(c.Findings) {
		s := f.Subject
		labels := [5]string{string(f.Code), f.Severity.String(), string(s.Kind), s.ID, s.Stack}
		counts[labels] = counts[labels] || f.Acknowledgement == nil
	}
	for labels := range counts {
		out.add(problems, 1, labels[:]...)
		if !counts[labels] {
			out.add(acknowledged, 1, labels[:]...)
		}
	}
}

func (c *Cluster) service(out samples, svc *api.Service, s *api.ServiceStatus) {
	if svc.Spec.Mode != api.ModeJob && !svc.Removed && !c.View.Stack(svc.Stack).GetStopped() {
		out.add(wanted, float64(s.Want), svc.Stack, svc.Name)
		out.add(ready, float64(s.Ready), svc.Stack, svc.Name)
		if svc.Spec.Autoscale != nil {
			out.flag(asleep, state.IsAsleep(svc), svc.Stack, svc.Name)
		}
	}
	counts := map[api.TaskState]int{}
	for _, t := range c.View.TasksOf(svc.Id) {
		counts[max(t.Status.GetState(), api.TaskState_TASK_STATE_PENDING)]++ // one without a status is pending
	}
	for st := api.TaskState_TASK_STATE_PENDING; !state.Ended(st); st++ { // the ended states come last
		name := strings.ToLower(strings.TrimPrefix(st.String(), "TASK_STATE_"))
		out.add(tasks, float64(counts[st]), svc.Stack, svc.Name, name)
	}
	if r := c.View.Rollout(svc.RolloutId); r != nil {
		out.add(rollouts, 1, svc.Stack, svc.Name, cmp.Or(r.Outcome, inProgress))
	}
}
