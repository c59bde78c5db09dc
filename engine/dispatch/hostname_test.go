package dispatch

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"orch/engine/api"
)

func TestHostnameNetwork(t *testing.T) {
	exposed := &api.ServiceSpec{Ports: []*api.PortSpec{{Target: 80}}}
	published := &api.ServiceSpec{Ports: []*api.PortSpec{{Target: 80, Publish: 80}}}
	transparent := &api.ServiceSpec{Ports: []*api.PortSpec{{Target: 80, Publish: 80, KeepClientAddress: true}}}
	routed := &api.ServiceSpec{Routes: []*api.RouteSpec{{}}}
	plain, checked := &api.TaskSpec{}, &api.TaskSpec{Health: &api.HealthCheck{Type: api.HealthTCP}}
	for _, c := range []struct {
		service        *api.ServiceSpec
		task           *api.TaskSpec
		networks, want string
	}{
		{routed, plain, "proxy", ""},
		{routed, plain, "proxy back", "proxy"},
		{routed, plain, "proxy external", "proxy"},
		{routed, plain, "external back", ""},
		{exposed, plain, "proxy back", ""},
		{exposed, checked, "proxy back", "proxy"},
		{exposed, &api.TaskSpec{HostPorts: []*api.HostPort{{}}}, "proxy back", "back"},
		{published, plain, "proxy back", "proxy"},
		{transparent, plain, "proxy back", "back"},
		{transparent, plain, "internal proxy", "proxy"},
		{transparent, plain, "internal2 internal1", "internal2"},
		{transparent, plain, "proxy external", ""},
	} {
		var all []*api.TaskNetwork
		for name := range strings.FieldsSeq(c.networks) {
			n := &api.TaskNetwork{Spec: &api.NetworkSpec{Name: name, Internal: strings.HasPrefix(name, "internal")}}
			if name != "external" {
				n.Id, n.Address = "shop/"+name, "10.0.0.2"
			}
			all = append(all, n)
		}
		assert.Equal(t, c.want, hostnameNetwork(c.service, c.task, all).GetSpec().GetName(), "%v", c)
	}
}
