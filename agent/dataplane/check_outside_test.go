package dataplane

import (
	"errors"
	"net/netip"
	"os"
	"testing"

	"github.com/stretchr/testify/assert"

	"orch/agent/dataplane/endpoints"
	"orch/agent/dataplane/firewall"
	"orch/engine/api"
)

func TestWhyTasksDoNotReachTheOutside(t *testing.T) {
	type path = outsidePath
	drop := firewall.Drop{Rule: "-A FORWARD -j DROP", IsCertain: true}
	private := firewall.Drop{Rule: "-A FORWARD -d 10.0.0.0/8 -j DROP", IsCertain: true, IsForDestination: true}
	for want, p := range map[string]path{
		"sysctl -w net.ipv4.ip_forward=1":       {notForwarding: "orb1", isForwardingOff: true, drop: private},
		"net/ipv4/conf/eth0.7/forwarding=1":     {notForwarding: "eth0.7"},
		"doesn't route packets from 10.200.0.5": {isUnrouted: true},
		"`-A FORWARD -j DROP` drops":            {drop: drop},
		"FORWARD drops by default":              {drop: firewall.Drop{Rule: firewall.DropPolicy, IsCertain: true}},
		"`-A FORWARD -j DROP`, which may apply": {drop: firewall.Drop{Rule: drop.Rule}},
		"likely cause is that chain forward":    {droppingChains: []error{errors.New("chain forward")}},
		"the cause is unknown":                  {},
	} {
		p.bridge = "orb1"
		p.from = netip.MustParseAddr("10.200.0.5")
		p.isNATByDocker = true
		assert.Empty(t, p.whyInconclusive(), want)
		assert.ErrorContains(t, p.explain("seen"), want)
	}

	assert.Contains(t, path{isNATByDocker: true, drop: private}.whyInconclusive(), "keeps tasks from the other nodes")
	assert.Contains(t, path{exit: "eth1"}.whyInconclusive(), "may not cover eth1")
	assert.Empty(t, path{isDefaultExit: true}.whyInconclusive(), "the operator's NAT must cover the default route")
	assert.Empty(t, path{drop: firewall.Drop{Rule: drop.Rule}}.certainCause(), "a single node doesn't guess")
}

func TestOnlyTasksThatUseTheNetworkCountForTheOutside(t *testing.T) {
	from := func(task string) endpoints.Probe {
		return endpoints.Probe{Task: task, Network: &api.EndpointNetwork{Id: "of " + task}}
	}
	timeout := os.ErrDeadlineExceeded
	reached, failed := sortAttempts([]attempt{
		{from("good"), nil}, {from("blocked"), timeout}, {from("vpn"), errOtherGateway},
		{from("exited"), os.ErrNotExist}, {from("stopped"), timeout},
	}, []endpoints.Probe{from("good"), from("blocked"), from("vpn"), from("exited")})
	assert.Equal(t, []string{"of good"}, reached)
	assert.Equal(t, []attempt{{from("blocked"), timeout}}, failed)
}
