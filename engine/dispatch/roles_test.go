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

// A rollout switches the spec long after the roles have got their addresses.
func TestRolesFollowTheSpec(t *testing.T) {
	with := func(roles ...*api.Role) *api.ServiceSpec { return &api.ServiceSpec{Task: &api.TaskSpec{Roles: roles}} }
	single, shared := with(&api.Role{Name: "primary", Single: true}), with(&api.Role{Name: "primary"})
	for why, c := range map[string]struct {
		stable, now *api.ServiceSpec
		isSingle    []bool
	}{
		"it becomes single":     {shared, single, []bool{true}},
		"it stops being single": {single, shared, []bool{false}},
		"it is being removed":   {single, with(), []bool{true}},
		"it has been removed":   {with(), with(), nil},
	} {
		s := &api.EndpointService{}
		addRoles(s, &api.Service{StableSpec: c.stable, Spec: c.now, Roles: []*api.ServiceRole{{Name: "primary"}}})
		var got []bool
		for _, r := range s.Roles {
			got = append(got, r.Single)
		}
		assert.Equal(t, c.isSingle, got, why)
	}
}
