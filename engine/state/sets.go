package state

import (
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"

	"orch/engine/api"
	"orch/engine/spec"
)

// CommandSet is the newest command set that this binary knows.
const CommandSet = 10

// sets maps each kind of command to its command set. A kind that is added later belongs to the next
// set, and CommandSet is raised with it.
var sets = map[protoreflect.Name]uint32{
	"put_cluster": 1, "set_cluster": 1,
	"put_node": 3, "set_node": 3, "remove_node": 4,
	// Releases have steps since 2, networks have addresses since 3.
	"put_release": 3, "set_stack": 1, "signal_rollout": 2,
	"put_secret": 1, "remove_secret": 1,
	"put_token": 1, "remove_tokens": 1,
	"put_operator": 1, "remove_operator": 1,
	"certify": 5, "put_route_settings": 5, "put_ticket_keys": 6,
	"changes": 4, "reports": 1, // tasks wait for nodes and for addresses since 4
	"start_run": keepsRuns, "cancel_run": keepsRuns,
	"put_webhook": 8, "remove_webhook": 8, "mark_webhook": 8, "audited": 8,
	"set_alert": 9, "put_login": 9,
	"add_operator_key": keepsLogins,
}

// Set returns the command set that every voter has to know before c may be proposed: compare it
// with Cluster.version. A command without a kind, or of an unknown one, belongs to a set that no
// engine knows.
func Set(c *api.Command) uint32 {
	m := c.ProtoReflect()
	kind := m.WhichOneof(m.Descriptor().Oneofs().ByName("kind"))
	if kind == nil || sets[kind.Name()] == 0 {
		return CommandSet + 1
	}
	if isSince10(c) {
		return 10
	}
	if o := c.GetPutOperator(); len(o.GetStacks()) > 0 || o.GetLogin() != "" { // older engines would let it do more
		return 9
	}
	if isSince9(c.GetPutRelease().GetRelease().GetSpec()) {
		return 9
	}
	if isSince8(c.GetPutRelease().GetRelease().GetSpec()) {
		return 8
	}
	if isSince7(c.GetPutRelease().GetRelease().GetSpec()) {
		return 7
	}
	if isSince6(c.GetPutRelease().GetRelease().GetSpec()) {
		return 6
	}
	if r := c.GetPutRelease(); r.GetKeepStopped() || usesSecretsSince5(r) || isSince5(r.GetRelease().GetSpec()) {
		return 5
	}
	return sets[kind.Name()]
}

// usesSecretsSince5 reports whether a release rotates a secret, or has the value of one in env or a config.
// Older engines would neither return to the earlier value nor fill it in.
func usesSecretsSince5(r *api.PutRelease) bool {
	if slices.ContainsFunc(r.GetSecrets(), func(s *api.SecretValue) bool { return s.Replaces != "" }) {
		return true
	}
	return slices.ContainsFunc(r.GetRelease().GetSpec().GetServices(), func(svc *api.ServiceSpec) bool {
		return slices.ContainsFunc(svc.GetTask().GetSecrets(), func(f *api.FileRef) bool { return f.ValueOnly })
	})
}

// isSince5 reports whether a stack has what older engines don't know: shared networks, references to other stacks,
// routes, services that run near others, which order a release's steps, and sidecars, which are part of a version.
func isSince5(s *api.StackSpec) bool {
	return slices.ContainsFunc(s.GetNetworks(), func(n *api.NetworkSpec) bool {
		return n.Shared || spec.Elsewhere(n.Name)
	}) || slices.ContainsFunc(s.GetServices(), func(svc *api.ServiceSpec) bool {
		return len(svc.Routes) > 0 || svc.GetPlacement().GetNear() != "" || len(svc.GetTask().GetSidecars()) > 0
	}) || len(spec.References(s)) > 0
}

// isSince6 reports whether a stack has what engines and nodes of set 5 would get wrong: routes that only admit clients
// with a certificate, which would admit everybody, and those whose tasks terminate TLS, which would do nothing.
func isSince6(s *api.StackSpec) bool {
	return slices.ContainsFunc(s.GetServices(), func(svc *api.ServiceSpec) bool {
		return slices.ContainsFunc(svc.Routes, func(r *api.RouteSpec) bool {
			return r.ClientCa != "" || r.Tls == api.TLSPassthrough
		})
	})
}

// isSince7 reports whether a stack has jobs that older engines would run at other times, or beside each other.
func isSince7(s *api.StackSpec) bool {
	return slices.ContainsFunc(s.GetServices(), func(svc *api.ServiceSpec) bool {
		job := svc.GetJob()
		return job.GetTimeZone() != "" || job.GetStartingDeadline() != nil ||
			job.GetConcurrency() == api.ConcurrencyReplace
	})
}

// isSince8 reports whether a stack has settings of containers that are part of a version since then, or further names
// of a service, which older engines would not pass on.
func isSince8(s *api.StackSpec) bool {
	return slices.ContainsFunc(s.GetServices(), func(svc *api.ServiceSpec) bool {
		return len(svc.Aliases) > 0 || spec.HostSettings(svc.GetTask())
	})
}

// isSince9 reports whether a stack has alerts, which older leaders would never raise.
func isSince9(s *api.StackSpec) bool {
	return slices.ContainsFunc(s.GetServices(), func(svc *api.ServiceSpec) bool { return len(svc.Alerts) > 0 })
}

// isSince10 reports whether a command has settings that older engines would ignore, or hash to another version.
func isSince10(c *api.Command) bool {
	s, hook := c.GetPutRelease().GetRelease().GetSpec(), c.GetPutWebhook()
	return len(s.GetNotify()) > 0 || hook.GetJob()+hook.GetTemplate() != "" ||
		c.GetPutRouteSettings().GetTracing() != nil ||
		slices.ContainsFunc(s.GetServices(), func(svc *api.ServiceSpec) bool {
			return spec.NeedsReloads(svc.GetTask()) ||
				slices.ContainsFunc(svc.Alerts, func(a *api.AlertSpec) bool { return a.When != "" })
		})
}
