package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestDoubtfulPublicAddresses(t *testing.T) {
	other := &api.Node{
		Id: "2", Name: "n2", Facts: &api.NodeFacts{Address: "10.0.0.2"},
		PublicAddress: &api.PublicAddress{Host: "203.0.113.2"},
	}
	for host, want := range map[string]string{
		"":            "",
		"203.0.113.1": "",
		"10.0.0.1":    "",
		"127.0.0.1":   "127.0.0.1 is a loopback address, so other machines can't reach node n1 there",
		"localhost":   "localhost is a loopback address, so other machines can't reach node n1 there",
		"10.0.0.2":    "10.0.0.2 is also the address of node n2",
		"203.0.113.2": "203.0.113.2 is also the address of node n2",
	} {
		n := &api.Node{
			Id: "1", Name: "n1", Facts: &api.NodeFacts{Address: "10.0.0.1"},
			PublicAddress: &api.PublicAddress{Host: host},
		}
		require.Equal(t, want, doubtAboutPublicAddress(n, []*api.Node{n, other}), host)
	}
}
