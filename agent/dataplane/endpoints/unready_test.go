package endpoints

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"orch/engine/api"
)

func TestRunningTasksServeWhileNoneIsReady(t *testing.T) {
	tab := wide()
	web := tab.services["s/web"]
	web.Ports[0].Publish = 8080
	local := map[string]Local{"1": {Address: "10.1.0.11"}, "2": {}} // 1 has just failed its check; 2 hasn't started
	check := func(addresses, tasks []string, why string) {
		t.Helper()
		for _, v := range tab.virtuals("n", local, &insidePorts{})["s/a"] {
			if v.Address == "10.1.0.2" {
				assert.Equal(t, addresses, v.Targets, why)
			}
		}
		var got []string
		for _, target := range tab.routes("n", local)[0].Targets {
			got = append(got, target.TaskId)
		}
		assert.Equal(t, tasks, got, why)
	}
	web.ServeUnready = true
	check([]string{"10.1.0.13"}, []string{"3"}, "one is ready")
	tab.endpoints["3"].Starting, tab.endpoints["3"].Unready = true, true
	check([]string{"10.1.0.11", "10.1.0.13"}, []string{"1", "3"}, "none is ready")
	assert.Empty(t, tab.targets(tab.byService["s/web"], &api.PortSpec{Target: 80}, "n", local), "routes")
	web.ServeUnready = false
	check(nil, nil, "without serve_unready")
}

func TestSlowTasksServeWhileNoneIsReady(t *testing.T) {
	tab := wide()
	web := tab.services["s/web"]
	web.Ports[0].Publish, web.Routes = 8080, []*api.RouteSpec{{Host: "web.test", Port: 80, Tls: "off"}}
	tab.routing = &api.EndpointRouting{HttpPort: 80, HttpsPort: 443}
	local := map[string]Local{"1": {Address: "10.1.0.11", Slow: true}, "2": {Address: "10.1.0.12", Slow: true}}
	check := func(why string, tasks ...string) {
		t.Helper()
		var addresses, named []string
		for _, id := range tasks {
			addresses = append(addresses, "10.1.0.1"+id)
		}
		for _, v := range tab.virtuals("n", local, &insidePorts{})["s/a"] {
			if v.Address == "10.1.0.2" {
				assert.Equal(t, addresses, v.Targets, why)
			}
		}
		for _, s := range tab.names("n", local, nil).Zones[0].Services {
			for _, task := range s.Tasks {
				if s.Name == "web" && task.Ready {
					named = append(named, task.Address)
				}
			}
		}
		assert.Equal(t, addresses, named, why)
		routes := tab.routes("n", local)
		assert.Len(t, routes, 2, "a route and a published port")
		for _, r := range routes {
			var got []string
			for _, target := range r.Targets {
				got = append(got, target.TaskId)
			}
			assert.Equal(t, tasks, got, why)
		}
	}
	own, other := tab.endpoints["1"], tab.endpoints["3"] // 2 has never been ready
	check("one is ready", "3")
	other.Starting = true
	check("the engine doesn't know yet that 1 is slow", "1")
	own.Starting, own.Slow, other.Slow = true, true, true
	check("both are slow", "1", "3")
	local["1"] = Local{Address: "10.1.0.11", Ready: true}
	check("the engine doesn't know yet that 1 is ready", "1", "3")
	local["1"] = Local{Address: "10.1.0.11"}
	check("1 refuses", "3")
	other.Unreachable = true
	check("the Docker of 3 hangs", "3")
	tab.nodes[other.NodeId].Suspect = true
	check("then its node is lost")

	web.Ports[0].Role = "primary"
	assert.Empty(t, tab.routes("n", local)[1].Targets, "a role")
}
