package clusterapi_test

import (
	"strings"
	"testing"

	"connectrpc.com/connect"

	"orch/engine/api"
)

// Two instances of one playbook are stacks of their own. What they can't share is refused when the
// second one is planned, with the name of the first.
func TestInstancesOfOnePlaybook(t *testing.T) {
	instance := func(stack string, port *api.PortSpec, subnet string) *api.StackSpec {
		port.Origin = stack + ".star:3:4"
		return &api.StackSpec{
			Name: stack, Networks: []*api.NetworkSpec{{Name: "back", Subnet: subnet}},
			Volumes: []*api.VolumeSpec{{Name: "data", OnRemove: "keep"}},
			Services: []*api.ServiceSpec{{
				Name: "web", Mode: "replicated", Replicas: 1, Ports: []*api.PortSpec{port}, Task: &api.TaskSpec{
					Runtime: "docker", Image: "nginx:1", Networks: []string{"back"},
					Mounts: []*api.Mount{{Type: "volume", Source: "data", Target: "/data"}},
				},
			}},
		}
	}
	for name, c := range map[string]struct {
		first, second    *api.PortSpec
		subnetA, subnetB string
		want             string // "": both fit
	}{
		"other ports": {
			first: &api.PortSpec{Target: 80, Publish: 8080}, second: &api.PortSpec{Target: 80, Publish: 8081},
		},
		"the same port": {
			first: &api.PortSpec{Target: 80, Publish: 8080}, second: &api.PortSpec{Target: 80, Publish: 8080},
			want: `shop-b.star:3:4: service "web" publishes port 8080, which service "web" of stack "shop-a" already`,
		},
		"on another address": {
			first:  &api.PortSpec{Target: 80, Publish: 8080, HostIp: "10.0.0.1"},
			second: &api.PortSpec{Target: 80, Publish: 8080, HostIp: "10.0.0.2"},
		},
		"by UDP": {
			first:  &api.PortSpec{Target: 80, Publish: 8080},
			second: &api.PortSpec{Target: 80, Publish: 8080, Protocol: "udp"},
		},
		"the same subnet": {
			first: &api.PortSpec{Target: 80}, second: &api.PortSpec{Target: 80},
			subnetA: "10.20.0.0/24", subnetB: "10.20.0.0/24",
			want: "subnet 10.20.0.0/24 overlaps 10.20.0.0/24 of network shop-a/back",
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDesk(t)
			d.stack = instance("shop-a", c.first, c.subnetA)
			d.apply(&api.ApplyRequest{})
			d.stack = instance("shop-b", c.second, c.subnetB)
			_, err := d.Plan(t.Context(), connect.NewRequest(&api.PlanRequest{Bundle: &api.Bundle{Hash: "b"}}))
			if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
				t.Fatalf("got %v, want %s", err, c.want)
			}
			if err != nil {
				return
			}
			d.apply(&api.ApplyRequest{})
			for _, stack := range []string{"shop-a", "shop-b"} {
				if len(d.View().TasksOf(stack+"/web")) != 1 {
					t.Errorf("stack %s has no task", stack)
				}
			}
		})
	}
}

// A service that reads a node's label gets an empty text where it is missing: a warning names the nodes.
func TestMissingNodeLabels(t *testing.T) {
	d := newDesk(t)
	zone := api.NodeLabelPlaceholder("zone")
	d.stack = &api.StackSpec{Name: "s", Configs: []*api.ConfigSpec{{Name: "c", Content: []byte(zone), Digest: "d"}}}
	for _, name := range []string{"by-env", "by-config", "elsewhere", "without"} {
		svc := &api.ServiceSpec{Name: name, Mode: "replicated", Replicas: 1, Origin: name, Task: &api.TaskSpec{
			Runtime: "docker", Image: "x", Env: map[string]string{},
		}}
		switch name {
		case "by-config":
			svc.Task.Configs = []*api.FileRef{{Name: "c", Path: "/c", Digest: "d"}}
		case "by-env", "elsewhere":
			svc.Task.Env["ZONE"] = zone
		}
		if name == "elsewhere" {
			svc.Placement = &api.Placement{Constraints: []string{"node.labels.zone != x", "node.hostname == c"}}
		}
		d.stack.Services = append(d.stack.Services, svc)
	}
	r := d.apply(&api.ApplyRequest{})
	var got []string
	for _, w := range r.Warnings {
		place, _, _ := strings.Cut(w, ":")
		got = append(got, place)
		if !strings.Contains(w, "which is empty on a, b: set it with `orch node label a zone=VALUE`") {
			t.Errorf("got %s", w)
		}
	}
	if strings.Join(got, " ") != "by-config by-env" {
		t.Errorf("warnings for %s", got)
	}
}
