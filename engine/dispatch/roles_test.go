package dispatch

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"orch/engine/api"
)

// An agent that doesn't know roles would lead their ports to any ready task.
func TestOlderAgentsDoNotPublishPortsOfRoles(t *testing.T) {
	declared := []*api.PortSpec{{Target: 5432, Publish: 5432, Role: "primary"}, {Target: 80, Publish: 80}}
	s := &api.EndpointService{Ports: declared}
	addRoles(s, &api.Service{})
	assert.Equal(t, []uint32{0, 80}, []uint32{s.Ports[0].Publish, s.Ports[1].Publish})
	assert.Equal(t, declared[:1], s.RolePorts)
	assert.EqualValues(t, 5432, declared[0].Publish, "the spec is unchanged")
}
