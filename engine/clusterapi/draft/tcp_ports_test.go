package draft

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestAnHTTPServerOnATCPPortGetsOneHint(t *testing.T) {
	stack := func(check, protocol string, target uint32) *api.StackSpec {
		return &api.StackSpec{Services: []*api.ServiceSpec{{
			Name:  "web",
			Task:  &api.TaskSpec{Health: &api.HealthCheck{Type: check, Port: 80}},
			Ports: []*api.PortSpec{{Target: target, Publish: 8080, Protocol: protocol, Mode: api.PortIngress}},
		}}}
	}
	asTCP := stack(api.HealthHTTP, api.ProtocolTCP, 80)
	hints := tcpPortHints(nil, asTCP)
	require.Len(t, hints, 1)
	require.Contains(t, hints[0], `port 8080 of service "web" is published as tcp`)

	require.Empty(t, tcpPortHints(asTCP, asTCP), "it was said before")
	require.Empty(t, tcpPortHints(nil, stack(api.HealthHTTP, api.ProtocolHTTP, 80)))
	require.Empty(t, tcpPortHints(nil, stack(api.HealthTCP, api.ProtocolTCP, 80)))
	require.Empty(t, tcpPortHints(nil, stack(api.HealthHTTP, api.ProtocolTCP, 5432)), "the check has its own port")
}
