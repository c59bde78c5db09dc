package endpoints

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"orch/engine/api"
)

const primaryAddress = "10.1.0.9"

// withPrimary is wide with a role and its port. Tasks 1 and 2 are on node n, 3 and 4 on m.
func withPrimary() *table {
	tab := wide()
	web := tab.services["s/web"]
	web.Roles = []*api.ServiceRole{{Name: "primary", Single: true, Addresses: map[string]string{"s/a": primaryAddress}}}
	web.Ports = []*api.PortSpec{{Target: 80, Role: "primary"}}
	web.RolePorts = []*api.PortSpec{{Target: 80, Publish: 8080, Role: "primary"}}
	tab.follow(&api.Endpoints{Services: []*api.EndpointService{web}})
	return tab
}

func since(index uint64) map[string]uint64 { return map[string]uint64{"primary": index} }

func TestWhereARoleLeads(t *testing.T) {
	tab, local := withPrimary(), map[string]Local{"2": {Address: "10.1.0.12"}}
	check := func(open, allowed, why string) {
		t.Helper()
		tasks := func(addresses []string) string {
			return strings.ReplaceAll(strings.Join(addresses, ""), "10.1.0.1", "")
		}
		for _, v := range tab.virtuals("n", local, &insidePorts{})["s/a"] {
			if v.Address == primaryAddress {
				assert.Equal(t, open, tasks(v.Targets), why)
			}
		}
		assert.Equal(t, allowed, tasks(tab.allowedTargets("n", local)[primaryAddress]), why)
		route, targets := tab.routes("n", local)[0], ""
		for _, target := range route.Targets {
			targets += target.TaskId
		}
		assert.Equal(t, []string{open, allowed}, []string{targets, targets + strings.Join(route.Kept, "")}, why)
	}
	check("", "", "ready tasks without the role")
	tab.endpoints["3"].RoleSince = since(5)
	check("3", "3", "one has it")
	tab.endpoints["3"].Unreachable = true
	check("", "3", "its agent may only be away")
	local["2"] = Local{Address: "10.1.0.12", Roles: []string{"primary"}}
	check("2", "2", "a task of this node has replaced it, and isn't even ready")
	tab.endpoints["3"].Unreachable = false
	check("2", "2", "the former holder is back")
	tab.endpoints["2"].RoleSince = since(4)
	check("3", "3", "the other one got it later")
	tab.services["s/web"].Roles[0].Single = false
	check("23", "23", "both may have it")
	tab.endpoints["3"].Stopping = true
	check("2", "2", "one is being stopped")
	local["2"] = Local{Address: "10.1.0.12"}
	check("", "", "the node knows better than the table")
}

func TestARoleLastsThroughAHandoverOfItsPort(t *testing.T) {
	for _, other := range []string{"s/aaa", "s/zzz"} {
		tab := withPrimary()
		tab.endpoints["3"].RoleSince, tab.endpoints["3"].Unreachable = since(5), true
		tab.follow(&api.Endpoints{
			Services:  []*api.EndpointService{{Id: other, Ports: []*api.PortSpec{{Target: 80, Publish: 8080}}}},
			Endpoints: []*api.Endpoint{{TaskId: "draining", ServiceId: other, NodeId: "n", Draining: true}},
		})
		route := tab.routes("n", nil)[0]
		assert.True(t, route.ForRole, other)
		assert.ElementsMatch(t, []string{"3", "draining"}, route.Kept, other)
	}
}

func TestHoldersAreProbedWhileTheEngineCannotTell(t *testing.T) {
	tab, local := withPrimary(), map[string]Local{"1": {Namespace: "ns"}}
	tab.endpoints["3"].RoleSince, tab.nodes["m"].Suspect = since(5), false
	probed := map[string][]string{"ns": {"10.1.0.13"}}
	assert.Empty(t, tab.doubted("n", local, true))
	assert.Equal(t, probed, tab.doubted("n", local, false))
	tab.nodes["m"].Suspect, tab.silent = true, map[string]bool{"10.1.0.13": true}
	assert.Equal(t, probed, tab.doubted("n", local, true))
	assert.Empty(t, tab.allowedTargets("n", local)[primaryAddress])
}

func TestNamespacesAreSearchedWhenARoleEnds(t *testing.T) {
	var ends roleEnds
	namespaces := []*api.Namespace{{Task: "t", Virtuals: []*api.Virtual{{Address: "service"}, {Address: "role"}}}}
	apply := func(isSettled bool, targets ...string) {
		ends.written(namespaces, map[string]bool{"t": isSettled}, ends.allow(map[string][]string{"role": targets}))
	}
	apply(true, "a")
	assert.Len(t, ends.take(nil)[0].Virtuals, 1, "a new agent catches up, but only for roles")
	apply(true, "a", "b")
	assert.Empty(t, ends.take(nil))
	apply(true, "b")
	apply(true, "a", "b")
	assert.Len(t, ends.take(nil), 1, "the end was brief")
	apply(false, "a")
	assert.Empty(t, ends.take(nil), "its rules still lead to b")
	apply(true, "a")
	assert.Len(t, ends.take(nil), 1)
}

// Members of a cluster find each other by their slots before any of them is ready.
func TestSlotsHaveNamesBeforeTheyAreReady(t *testing.T) {
	for _, s := range wide().names("n", nil, nil).Zones[0].Services {
		if s.Name == "web" {
			task := s.Tasks[1]
			assert.Equal(t, []any{"2", "10.1.0.12", false}, []any{task.Slot, task.Address, task.Ready})
			return
		}
	}
	t.Error("the service has no name")
}
