package dispatch

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// service returns a service's row of the table, or nil if it has none. If the row comes to depend on another field,
// table.markAffectedRows has to watch that field, or nodes won't learn of its changes.
func (b builder) service(svc *api.Service) *api.EndpointService {
	if !hasServiceRow(svc) {
		return nil
	}
	s := &api.EndpointService{
		Id:             svc.Id,
		Ports:          portsOf(b.view, svc),
		Addresses:      byNetwork(svc.Stack, svc.Addresses),
		Idle:           b.view.Idle(svc),
		Aliases:        svc.Spec.GetAliases(),
		Process:        svc.Spec.GetTask().GetRuntime() == api.RuntimeProcess,
		Routes:         b.view.ServedRoutes(svc),
		ServeUnready:   svc.Spec.GetServeUnready(),
		ComposeProject: svc.Spec.GetComposeProject(),
		NetworkNames:   byNetwork(svc.Stack, svc.Spec.GetNetworkNames()),
		NamedSince:     byNetwork(svc.Stack, state.NamedSince(svc)),
		StackCreatedAt: b.view.Stack(svc.Stack).GetCreatedAt(), // it never changes while the service exists
	}
	addRoles(s, svc)
	// A service is asleep if it has scaled to zero, and a request would wake it. It is idle if it is meant to have no
	// tasks: it was removed, its stack is stopped, or an operator has set its count to zero.
	if auto := svc.Spec.GetAutoscale(); auto != nil {
		s.Autoscaled = true
		s.Asleep = state.IsAsleep(svc) && !s.Idle // no request wakes an idle service, as in a stopped stack
		s.Ignore = auto.Ignore
	}
	b.addOwnCertificates(s, svc.Stack)
	// Routes name secrets and configs, such as a list of users, by their digests. Nodes need the contents.
	for _, route := range s.Routes {
		for key, digest := range route.Digests {
			if name, isConfig := strings.CutPrefix(key, spec.ConfigKey); isConfig {
				b.addConfig(s, svc, &api.FileRef{Name: name, Digest: digest})
			} else {
				b.addSecret(s, svc, &api.FileRef{Name: key, Digest: digest})
			}
		}
	}
	// A rollout steers traffic if it sets the new version's share of the requests itself, as a canary does.
	rollout := b.view.Rollout(svc.RolloutId)
	if traffic := state.TrafficOf(rollout); traffic.Steered {
		s.Steered = true
		s.NewVersion, s.NewPercent = rollout.ToVersion, traffic.New
		s.MirrorPercent, s.MirrorMethods = traffic.Mirror, traffic.Methods
	}
	return s
}

// portsOf returns a service's ports. If the service is idle, none is published, so that connections are refused
// immediately instead of held for a task that never starts.
func portsOf(v state.View, svc *api.Service) []*api.PortSpec {
	all := portsWithDefaults(v.Stack(svc.Stack), svc.Spec)
	if !v.Idle(svc) {
		return all
	}
	all = slices.Clone(all)
	for i, p := range all {
		all[i] = proto.CloneOf(p)
		all[i].Publish = 0
	}
	return all
}

// addRoles adds a service's roles, such as a database's primary, to its row. A port with a role must only reach the
// tasks that have that role. Older agents know no roles, so the port is published in RolePorts, which they don't see,
// and left unpublished in Ports.
func addRoles(s *api.EndpointService, svc *api.Service) {
	for _, r := range state.ServedRoles(svc) {
		addresses := byNetwork(svc.Stack, r.Addresses)
		s.Roles = append(s.Roles, &api.ServiceRole{Name: r.Name, Single: r.Single, Addresses: addresses})
	}
	s.Ports = slices.Clone(s.Ports)
	for i, p := range s.Ports {
		if p.Role != "" {
			s.RolePorts = append(s.RolePorts, p)
			s.Ports[i] = proto.CloneOf(p)
			s.Ports[i].Publish = 0
		}
	}
}

// addSecret adds a secret of a route to a service's row.
func (b builder) addSecret(s *api.EndpointService, svc *api.Service, ref *api.FileRef) {
	if s.Secrets == nil {
		s.Secrets = map[string][]byte{}
	}
	s.Secrets[ref.Name] = b.secret(svc, ref).GetContent() // empty if it can't be found or decrypted
}

// addConfig adds a config of a route to a service's row.
func (b builder) addConfig(s *api.EndpointService, svc *api.Service, ref *api.FileRef) {
	if c := b.config(svc, ref); c != nil {
		if s.Configs == nil {
			s.Configs = map[string][]byte{}
		}
		s.Configs[c.Name] = c.Content
	}
}
