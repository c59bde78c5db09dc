package endpoints

import (
	"testing"

	"orch/engine/api"
)

func TestATaskOnlyTakesThePortOfItsProtocol(t *testing.T) {
	for _, c := range []struct {
		published, bound string
		wantRoutes       int
	}{
		{api.ProtocolTCP, api.ProtocolTCP, 0},
		{api.ProtocolHTTP, api.ProtocolTCP, 0},
		{api.ProtocolUDP, api.ProtocolUDP, 0},
		{api.ProtocolTCP, api.ProtocolUDP, 1},
		{api.ProtocolHTTP, api.ProtocolUDP, 1},
		{api.ProtocolUDP, api.ProtocolTCP, 1},
	} {
		port := &api.PortSpec{Target: 80, Publish: 8080, Protocol: c.published}
		svc := &api.EndpointService{Id: "s/web", Ports: []*api.PortSpec{port}}
		task := web("1", "n", false)
		task.HostPorts = []*api.HostPort{{Port: 8080, Target: 80, Protocol: c.bound}}
		var tab table
		tab.follow(&api.Endpoints{Full: true, Services: []*api.EndpointService{svc}, Endpoints: []*api.Endpoint{task}})
		if got := len(tab.routes("n", nil)); got != c.wantRoutes {
			t.Errorf("%s is published and %s is bound: %d routes, want %d", c.published, c.bound, got, c.wantRoutes)
		}
	}
}
