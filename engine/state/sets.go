package state

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/spec/cron"
)

// CommandSet is the newest command set that this binary knows.
const CommandSet = api.CommandSet

// RequiredSet returns the command set that every voter has to know before c may be proposed: compare it
// with Cluster.version. A command without a kind, or of an unknown one, belongs to a set that no
// engine knows.
func RequiredSet(c *api.Command) uint32 { return SetBeyond(c, 1) }

// SetBeyond returns the greater of RequiredSet(c) and known. It only looks at the fields that are newer than known, so
// at none in a cluster that is up to date.
func SetBeyond(c *api.Command, known uint32) uint32 {
	if c.GetKind() == nil {
		return max(known, CommandSet+1)
	}
	return commandFields().need(c.ProtoReflect(), known).Set
}

// Most of what came after the first command set is a field, whose option `since` says when. These lists have the rest:
// new values of older fields.
var (
	// engineValues has what older engines would get wrong.
	engineValues = []newValue{
		// They would look for the network on the nodes, and for the service in the stack itself.
		valueSince(5, "name", func(n *api.NetworkSpec) bool { return spec.IsInOtherStack(n.GetName()) }),
		valueSince(5, "services", func(s *api.StackSpec) bool { return len(spec.References(s)) > 0 }),
		passthrough,
		// They would skip the new run. The other value, which playbooks fill in by default, is what they do anyway.
		valueSince(7, "concurrency", func(j *api.JobPolicy) bool {
			return j.GetConcurrency() == api.ConcurrencyReplace
		}),
		// They can't parse the schedule, or would never run it.
		valueSince(followsCron, "schedule", func(j *api.JobPolicy) bool {
			return j.GetSchedule() != "" && !cron.IsNumeric(j.Schedule)
		}),
		commandSecrets,
		// They would find no node for the tasks.
		valueSince(12, "node.name", spec.UsesNodeName),
	}

	// agentValues has what older agents would get wrong.
	agentValues = []newValue{
		// They would create a network of the task's own stack.
		valueSince(5, "networks of other stacks", func(t *api.TaskSpec) bool {
			return slices.ContainsFunc(t.GetNetworks(), spec.IsInOtherStack)
		}),
		passthrough,
		// They would never find the task ready.
		valueSince(6, "none()", func(h *api.HealthCheck) bool { return h.GetType() == api.HealthNone }),
		commandSecrets,
	}

	// Older engines and agents would give the program the placeholder instead of the value.
	commandSecrets = valueSince(11, "secrets in commands or sidecars", func(t *api.TaskSpec) bool {
		return len(t.GetSecrets()) > 0 && len(api.CommandSecrets(t)) > 0
	})

	// Older engines and agents would do nothing for a route whose tasks terminate TLS.
	passthrough = valueSince(6, `tls = "passthrough"`, func(r *api.RouteSpec) bool {
		return r.GetTls() == api.TLSPassthrough
	})
)
