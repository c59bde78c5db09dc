package dataplane

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/assert"
	"golang.org/x/sys/unix"

	"orch/agent/dataplane/endpoints"
	"orch/engine/api"
)

func attached(task string, p linkPath) linkPath {
	network := &api.EndpointNetwork{Id: "s/a", Vni: 1, Subnet: "10.200.0.0/20"}
	p.Attachment = endpoints.Attachment{Network: network, Task: task, Service: "s/web", Address: "10.200.0.5"}
	return p
}

func TestWhyATaskDoesNotReachItsHost(t *testing.T) {
	through := func(prefix string, table int) *detour {
		return &detour{prefix: netip.MustParsePrefix(prefix), device: "tun9", table: table}
	}
	for want, p := range map[string]linkPath{
		"has been deleted":                 {isBridgeMissing: true, isVethDetached: true},
		"their bridge is down":             {isBridgeDown: true, detour: &detour{}},
		"`ip address add 10.200.0.1/20":    {isGatewayMissing: true},
		"with the address 10.200.0.5":      {isAddressMissing: true},
		"`orch service restart s/web`":     {isInterfaceDown: true},
		"veth1 on the host is down":        {veth: "veth1", isVethDown: true},
		"veth1 has left the bridge":        {veth: "veth1", isVethDetached: true},
		"`10.200.0.0/21 dev tun9` overlap": {detour: through("10.200.0.0/21", unix.RT_TABLE_MAIN)},
		"`0.0.0.0/0 dev tun9 table 52`":    {detour: through("0.0.0.0/0", 52)},
		"`ip route add 10.200.0.0/20":      {detour: through("0.0.0.0/0", unix.RT_TABLE_MAIN)},
		"route to their bridge is missing": {detour: &detour{}},
		"`ip neighbour del 10.200.0.5 dev": {hasFixedNeighbour: true},
		"a route or rule rejects":          {detour: &detour{isRefused: true}},
	} {
		assert.Contains(t, attached("1", p).fault(), want)
	}
	assert.Empty(t, attached("1", linkPath{veth: "veth1"}).fault())
}

func TestASharedFaultIsReportedOnce(t *testing.T) {
	down := linkPath{isBridgeDown: true}
	assert.Len(t, brokenPaths{attached("1", down), attached("2", down)}.onePerFault(), 1)
	detached := linkPath{isVethDetached: true}
	assert.Len(t, brokenPaths{attached("1", detached), attached("2", detached)}.onePerFault(), 2)
}
