package endpoints

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestOnlyPublicRoutesWithATaskAreAddresses(t *testing.T) {
	targets := []*api.Target{{TaskId: "s/web.1#1"}}
	rule := &api.Rule{Host: "a", Path: "/"}
	routes := []*api.Route{
		{Service: "s/web", Protocol: api.ProtocolHTTP, Port: 8080, Targets: targets},
		{Service: "s/web", Protocol: api.ProtocolHTTPS, Port: 443, Targets: targets, Rule: rule},
		{Service: "s/db", Protocol: api.ProtocolTCP, Port: 20000, Targets: targets, Inside: true},
		{Service: "s/stopped", Protocol: api.ProtocolHTTP, Port: 8081},
	}
	require.Equal(t, map[string][]string{"s/web": {"http :8080 ", "https :443 a/"}}, addressesOf(routes))
}
