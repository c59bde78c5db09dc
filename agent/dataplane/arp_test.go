package dataplane

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestAPermanentARPEntryIsOnlyReportedForANodeThatIsNotReached(t *testing.T) {
	peers := []*api.EndpointNode{
		{Name: "n2", Address: "10.0.0.2"}, {Name: "n3", Address: "10.0.0.3"}, {Name: "n4", Address: "10.0.0.4"},
	}
	checks := []*api.Finding{
		{Node: "n1", Peer: "n2", What: api.CheckRelay},
		{Node: "n1", Peer: "n3", What: api.CheckRelay, Ok: true},
		{Node: "n1", Peer: "n4", What: api.CheckRelay},
	}
	devices := map[string]string{"10.0.0.2": "eth0", "10.0.0.3": "eth0"}
	found := fixedEntriesOfUnreached(checks, peers, func(address string) string { return devices[address] })
	require.Len(t, found, 1)
	require.Equal(t, "n2", found[0].Peer)
	require.Contains(t, found[0].Text, "`ip neighbour del 10.0.0.2 dev eth0` on n1")
}
