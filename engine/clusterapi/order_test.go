package clusterapi_test

import (
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

// deployWithoutPorts deploys a service whose stack shows no clients, and returns the order of its updates.
func (d *desk) deployWithoutPorts(image string, isMarked bool) (isChanged bool, order string) {
	d.declare(api.PullNever, image)
	d.stack.Services[0].Update = &api.RolloutPolicy{
		Order: api.OrderStopFirst, Parallelism: "1", OverlapIfServing: isMarked,
	}
	r := d.apply(&api.ApplyRequest{})
	require.NoError(d, d.world.Advance(time.Minute))
	return r.Changed, d.View().Service("s/web").Spec.Update.Order
}

func TestAServiceStartsFirstOnceItsTasksHaveClients(t *testing.T) {
	d := newDesk(t)
	d.deployWithoutPorts("web:1", true)
	_, order := d.deployWithoutPorts("web:2", true)
	require.Equal(t, api.OrderStopFirst, order)

	d.hasClients = true
	isChanged, _ := d.deployWithoutPorts("web:2", true)
	require.False(t, isChanged)
	_, err := d.RestartService(t.Context(), connect.NewRequest(&api.RestartServiceRequest{Service: "s/web"}))
	require.NoError(t, err)
	require.NoError(t, d.world.Advance(time.Minute))
	require.Equal(t, api.OrderStartFirst, d.View().Service("s/web").Spec.Update.Order)

	isChanged, _ = d.deployWithoutPorts("web:2", true)
	require.False(t, isChanged)
	d.hasClients = false
	_, order = d.deployWithoutPorts("web:3", true)
	require.Equal(t, api.OrderStartFirst, order, "its clients may only call now and then")
	_, order = d.deployWithoutPorts("web:4", false)
	require.Equal(t, api.OrderStopFirst, order, "the playbook has chosen it")
}

func TestTheMarkForClientsIsNoChangeOfItsOwn(t *testing.T) {
	d := newDesk(t)
	d.hasClients = true
	d.deployWithoutPorts("web:1", false) // as 0.3.0 has stored it
	isChanged, _ := d.deployWithoutPorts("web:1", true)
	require.False(t, isChanged)
	_, order := d.deployWithoutPorts("web:2", true)
	require.Equal(t, api.OrderStartFirst, order)
}
