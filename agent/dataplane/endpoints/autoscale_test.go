package endpoints

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

// A sleeping service keeps its ports and routes. Those for udp and for the inside of the host count nothing.
func TestWhichRoutesCountLoad(t *testing.T) {
	web := &api.EndpointService{
		Id: "s/web", Autoscaled: true, Asleep: true, Ignore: []string{"/health"},
		Ports: []*api.PortSpec{{Target: 1, Publish: 1, Protocol: "tcp"}, {Target: 2, Publish: 2, Protocol: "udp"}},
		Routes: []*api.RouteSpec{
			{Host: "a.test", Path: "/", Port: 1, Tls: api.TLSOff, ForwardAuth: &api.ForwardAuth{Service: "sso"}},
		},
	}
	other := &api.EndpointService{Id: "s/other", Ports: []*api.PortSpec{{Target: 3, Publish: 3, Protocol: "tcp"}}}
	var tab table
	tab.follow(&api.Endpoints{
		Full: true, Routing: &api.EndpointRouting{HttpPort: 80, HttpsPort: 443},
		Services: []*api.EndpointService{web, other, {Id: "s/sso", Autoscaled: true}},
	})
	inside := tab.inside("n", nil, &insidePorts{ports: map[string]uint32{insideKey(web.Id, web.Ports[0]): 20000}})
	var got []string
	for _, r := range append(tab.routes("n", nil), inside...) {
		a := r.Autoscaled
		got = append(got, fmt.Sprintf("%d %s %t %s %s",
			r.Port, a.GetService(), a.GetAsleep(), a.GetIgnore(), r.AuthAutoscaled.GetService()))
		require.False(t, r.Rule.GetClosed())
	}
	require.Equal(t, []string{
		"1 s/web true [/health] ", "2  false [] ", "3  false [] ", "80 s/web true [/health] s/sso", "20000  false [] ",
	}, got)
}

func TestAutoscaledStacks(t *testing.T) {
	var tab table
	tab.follow(&api.Endpoints{Full: true, Services: []*api.EndpointService{
		{Id: "preview/web", Autoscaled: true, Asleep: true, Addresses: map[string]string{"shared/front": "10.0.0.2"}},
		{Id: "awake/web", Autoscaled: true},
		{Id: "stopped/web", Autoscaled: true, Idle: true},
		{Id: "fixed/web"},
	}})
	require.Equal(t, map[string]bool{"preview": true, "shared": true, "awake": true}, tab.autoscaledStacks())
}
