package endpoints

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"orch/engine/api"
)

func TestBlockedFromLinkLocal(t *testing.T) {
	var tab table
	tab.follow(&api.Endpoints{
		Full:     true,
		Networks: []*api.EndpointNetwork{{Id: "team/own", Vni: 7, BlocksLinkLocal: true}, {Id: "edge/proxy", Vni: 8}},
		Endpoints: []*api.Endpoint{
			{
				TaskId: "1", ServiceId: "team/web", NodeId: "n", BlocksLinkLocal: true,
				Addresses: map[string]string{"team/own": "10.7.0.2", "edge/proxy": "10.8.0.2"},
			},
			{TaskId: "2", ServiceId: "edge/web", NodeId: "n", Addresses: map[string]string{"edge/proxy": "10.8.0.3"}},
		},
	})
	networks, tasks := tab.blockedFromLinkLocal("n")
	assert.Equal(t, []uint32{7}, networks)
	assert.Equal(t, map[string]bool{"10.7.0.2": true, "10.8.0.2": true, "10.8.0.3": false}, tasks)
}
