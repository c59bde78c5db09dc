package endpoints

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

// dnsSteps records what a proxy and a firewall are told about port 53.
type dnsSteps struct {
	fakeProxy
	steps     []string
	redirects bool
}

func (d *dnsSteps) Publish(p *api.Published) error {
	d.steps = append(d.steps, fmt.Sprintf("DNS on %v, %d published", p.DnsPorts, len(p.Routes)))
	return nil
}

func (d *dnsSteps) RedirectDNS(gateways []string) error {
	d.steps, d.redirects = append(d.steps, fmt.Sprint("redirect ", gateways)), true
	return nil
}

func (d *dnsSteps) RedirectsDNS() bool { return d.redirects }

func (d *dnsSteps) ForgetQueries() {}

// Tasks get answers during each step, and the service only gets the port after the last.
func TestDNSLeavesPort53(t *testing.T) {
	d := &dnsSteps{}
	p := &Controller{Node: "n", Proxy: d, Redirector: d, isPortFree: func(uint32) bool { return true }}
	publish := func(ports ...*api.PortSpec) []string {
		d.steps = nil
		p.Follow(&api.Endpoints{
			Full: true, Services: []*api.EndpointService{{Id: "s/dns", Ports: ports}},
			Networks: []*api.EndpointNetwork{{Id: "s/default", Subnet: "10.7.0.0/24"}},
		})
		require.True(t, p.apply(t.Context()))
		return d.steps
	}
	require.Equal(t, []string{"DNS on [], 1 published"}, publish(&api.PortSpec{Publish: 53, HostIp: "192.0.2.1"}))
	require.Equal(t, []string{
		"DNS on [53 20053], 0 published", "redirect [10.7.0.1]", "DNS on [20053], 0 published",
		"DNS on [20053], 1 published",
	}, publish(&api.PortSpec{Publish: 53}))
	require.Equal(t, []string{"redirect [10.7.0.1]", "DNS on [20053], 0 published"}, publish())
}

// Queries aren't redirected to whoever has the spare port, and port 53 stays with the DNS server.
func TestDNSStaysIfItsSparePortIsTaken(t *testing.T) {
	for _, ports := range [][]*api.PortSpec{{{Publish: 53}, {Publish: api.SpareDNSPort}}, {{Publish: 53}}} {
		d := &dnsSteps{}
		p := &Controller{Node: "n", Proxy: d, Redirector: d}
		p.isPortFree = func(uint32) bool { return len(ports) > 1 } // a route needn't listen yet
		p.Follow(&api.Endpoints{Full: true, Services: []*api.EndpointService{{Id: "s/dns", Ports: ports}}})
		require.False(t, p.apply(t.Context()))
		require.Equal(t, []string{fmt.Sprintf("DNS on [], %d published", len(ports)-1)}, d.steps)
		require.Len(t, p.WithheldPorts(), 1)
		require.Contains(t, p.WithheldPorts()[0].Why, "port 20053")

		p.isPortFree = func(uint32) bool { return true }
		p.Follow(&api.Endpoints{Full: true, Services: []*api.EndpointService{{Id: "s/dns", Ports: ports[:1]}}})
		require.True(t, p.apply(t.Context()))
		require.True(t, d.redirects)
		require.Empty(t, p.WithheldPorts())
	}
}
