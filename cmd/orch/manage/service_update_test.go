package manage

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/spec"
)

func TestRemovingAndAddingAPortRepublishesIt(t *testing.T) {
	for _, ports := range [][]*api.PortSpec{{{Target: 80, Publish: 8080, Protocol: "tcp"}}, nil} {
		svc := &api.ServiceSpec{Ports: ports}
		f := &updateFlags{publishRm: []string{"80"}, publishAdd: []string{"8081:80"}}
		changes, err := f.changes(serviceUpdate(), svc)
		require.NoError(t, err)
		require.NoError(t, spec.Edit(svc, changes))
		require.Len(t, svc.Ports, 1)
		require.EqualValues(t, 8081, svc.Ports[0].Publish)
	}
}
