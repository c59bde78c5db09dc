package dispatch

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"orch/engine/api"
)

func TestPortsKeepClientAddressesByDefault(t *testing.T) {
	type change func(*api.Stack, *api.ServiceSpec, *api.PortSpec)
	keeps := func(change change) bool {
		p := &api.PortSpec{Target: 25, Publish: 25, Protocol: api.ProtocolTCP}
		task := &api.TaskSpec{Runtime: api.RuntimeDocker, Networks: []string{"default"}}
		stack, svc := &api.Stack{SelfHealing: true}, &api.ServiceSpec{Task: task, Ports: []*api.PortSpec{p}}
		change(stack, svc, p)
		kept := portsWithDefaults(stack, svc)[0].KeepClientAddress
		assert.False(t, p.KeepClientAddress, "the stored port has changed")
		return kept
	}
	assert.True(t, keeps(func(*api.Stack, *api.ServiceSpec, *api.PortSpec) {}))
	assert.True(t, keeps(func(_ *api.Stack, _ *api.ServiceSpec, p *api.PortSpec) { p.Protocol = api.ProtocolUDP }))
	for name, change := range map[string]change{
		"not deployed since": func(st *api.Stack, _ *api.ServiceSpec, _ *api.PortSpec) { st.SelfHealing = false },
		"Compose":            func(_ *api.Stack, s *api.ServiceSpec, _ *api.PortSpec) { s.Origin = "compose.yaml:2:3" },
		"process":            func(_ *api.Stack, s *api.ServiceSpec, _ *api.PortSpec) { s.Task.Runtime = "process" },
		"host network":       func(_ *api.Stack, s *api.ServiceSpec, _ *api.PortSpec) { s.Task.Networks[0] = "host" },
		"unpublished":        func(_ *api.Stack, _ *api.ServiceSpec, p *api.PortSpec) { p.Publish = 0 },
		"host mode":          func(_ *api.Stack, _ *api.ServiceSpec, p *api.PortSpec) { p.Mode = api.PortHost },
		"http":               func(_ *api.Stack, _ *api.ServiceSpec, p *api.PortSpec) { p.Protocol = api.ProtocolHTTP },
		"PROXY protocol":     func(_ *api.Stack, _ *api.ServiceSpec, p *api.PortSpec) { p.ProxyProtocol = true },
		"turned off":         func(_ *api.Stack, _ *api.ServiceSpec, p *api.PortSpec) { p.HidesClientAddress = true },
	} {
		assert.False(t, keeps(change), name)
	}
}
