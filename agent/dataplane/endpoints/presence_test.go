package endpoints

import (
	"testing"

	"orch/engine/api"
)

func TestPresence(t *testing.T) {
	at := func(address string) map[string]string { return map[string]string{"s/net": address} }
	db := func(out bool) []*api.Endpoint {
		return []*api.Endpoint{
			{TaskId: "db", ServiceId: "s/db", NodeId: "n2", Addresses: at("10.1.0.9"), Starting: out},
		}
	}
	whole := &api.Endpoints{
		Full: true, Services: []*api.EndpointService{{Id: "s/db", Addresses: at("10.1.0.2")}},
		Endpoints: append(db(false), &api.Endpoint{TaskId: "web", NodeId: "n1", Addresses: at("10.1.0.8")}),
	}
	silent := []*api.EndpointNode{{Id: "n2", Suspect: true}}
	for name, c := range map[string]struct {
		change *api.Endpoints
		absent bool
	}{
		"a new leader":       {whole, false},
		"a missed heartbeat": {&api.Endpoints{Nodes: silent}, false},
		"unhealthy":          {&api.Endpoints{Endpoints: db(true)}, false},
		"unreachable":        {&api.Endpoints{Endpoints: db(true), Nodes: silent}, true},
		"ended":              {&api.Endpoints{RemovedEndpoints: []string{"db"}}, true},
	} {
		p := &Controller{Node: "n1"}
		p.Local(map[string]Local{"web": {Namespace: "/proc/1/ns/net"}})
		if len(p.Presence().Affected(Presence{}, nil)) > 0 {
			t.Fatal("an agent without a table searches for lost tasks")
		}
		p.Follow(whole)
		before := p.Presence()
		p.Follow(c.change)
		now := p.Presence()
		if now.Has("10.1.0.9") == c.absent || (len(now.Affected(before, nil)) == 1) != c.absent {
			t.Errorf("%s: the tasks are %v, and affected is %v", name, now.Tasks, now.Affected(before, nil))
		}
		if len(now.Affected(Presence{}, nil)) != 1 || len(now.Affected(now, map[string]bool{"web": true})) != 1 {
			t.Errorf("%s: a new or unsettled namespace isn't searched", name)
		}
	}
}
