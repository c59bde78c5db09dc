package dispatch

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// portsWithDefaults returns a service's ports, with keep_client_address on those that keep it by default. That isn't
// part of the stored specification, so an unchanged playbook has no changes.
func portsWithDefaults(stack *api.Stack, svc *api.ServiceSpec) []*api.PortSpec {
	// A stack that was last deployed by an earlier version may rely on the gateway's address. The translation of a
	// Compose file decides for itself.
	if !stack.GetSelfHealing() || spec.HasYAMLOrigin(svc) || !hasOwnNetwork(svc.GetTask()) {
		return svc.GetPorts()
	}
	all := slices.Clone(svc.Ports)
	for i, p := range all {
		if keepsClientAddressByDefault(p) {
			all[i] = proto.CloneOf(p)
			all[i].KeepClientAddress = true
		}
	}
	return all
}

func hasOwnNetwork(t *api.TaskSpec) bool {
	return t.GetRuntime() == api.RuntimeDocker && !slices.Contains(t.Networks, "host")
}

func keepsClientAddressByDefault(p *api.PortSpec) bool {
	if p.Publish == 0 || p.Mode == api.PortHost || p.HidesClientAddress {
		return false
	}
	// These pass the address on in a header, which a task only believes if it comes from the gateway.
	return p.Protocol != api.ProtocolHTTP && !p.ProxyProtocol
}
