package dataplane

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"orch/agent/dataplane/endpoints"
	"orch/agent/dataplane/firewall"
)

func TestARedirectionToTheProxyIsNoFault(t *testing.T) {
	all := []endpoints.Listener{{Port: 80}, {Port: 8080}, {Port: 53, IsUDP: true}}
	assert.True(t, leadsToProxy(firewall.Diversion{Port: 8080}, all[0], all, devices{}))
	assert.False(t, leadsToProxy(firewall.Diversion{Port: 53}, all[0], all, devices{}), "another protocol")
	assert.False(t, leadsToProxy(firewall.Diversion{Address: "172.17.0.9", Port: 80}, all[0], all, devices{}))
}
