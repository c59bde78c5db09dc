package endpoints

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"orch/engine/api"
)

func TestRemovedServiceFreesAllOfItsInsidePorts(t *testing.T) {
	inside := &insidePorts{
		ports: map[string]uint32{"s/db 5432/tcp": 20001, "s/db 9187/tcp": 20002, "s/expected 80/tcp": 20003},
		seen:  map[string]bool{},
	}
	inside.releaseRemoved(map[string]*api.EndpointService{"s/db": {}})
	assert.Len(t, inside.ports, 3)
	inside.releaseRemoved(nil)
	assert.Equal(t, map[string]uint32{"s/expected 80/tcp": 20003}, inside.ports)
}
