package problem

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestRoles(t *testing.T) {
	type found struct {
		code     Code
		severity Severity
	}
	for name, c := range map[string]struct {
		spoil func(*api.StackStatus, *api.ServiceStatus)
		want  []found
	}{
		"all is well": {func(*api.StackStatus, *api.ServiceStatus) {}, nil},
		"no primary": {func(_ *api.StackStatus, s *api.ServiceStatus) { s.Roles[0].Tasks = nil },
			[]found{{CodeRoleVacant, Critical}}},
		"no standby": {func(_ *api.StackStatus, s *api.ServiceStatus) { s.Roles[1].Tasks = nil },
			[]found{{CodeRoleVacant, Warning}}},
		"two primaries": {func(_ *api.StackStatus, s *api.ServiceStatus) { s.Roles[0].Tasks = s.Roles[1].Tasks },
			[]found{{CodeRoleShared, Critical}}},
		"unready tasks": {func(_ *api.StackStatus, s *api.ServiceStatus) {
			s.Converged, s.State, s.Ready = false, api.ServiceDegraded, 1
		}, []found{{CodeServiceUnready, Warning}}},
		"unready tasks during an update": {func(stack *api.StackStatus, s *api.ServiceStatus) {
			stack.Outcome, s.Converged, s.State, s.Ready = "", false, api.ServiceUpdating, 1
			s.Rollout = &api.Rollout{}
		}, []found{{CodeServiceUnready, Warning}}},
		"an update replaces one": {func(stack *api.StackStatus, s *api.ServiceStatus) {
			stack.Outcome, s.Converged, s.State, s.Ready = "", false, api.ServiceUpdating, 2
		}, []found{{CodeServiceUnready, Transient}}},
		"stopped": {func(stack *api.StackStatus, s *api.ServiceStatus) {
			stack.Stopped, s.Ready, s.Roles[0].Tasks = true, 0, nil
		}, nil},
		"scaled to zero": {func(_ *api.StackStatus, s *api.ServiceStatus) {
			s.Want, s.Ready, s.Roles[0].Tasks = 0, 0, nil
		}, nil},
	} {
		p := healthy()
		stack, s := p.Stacks[0], p.Stacks[0].Services[0]
		stack.Outcome, s.Want, s.Running, s.Ready = api.OutcomeSucceeded, 3, 3, 3
		s.Roles = []*api.RoleStatus{
			{Name: "primary", Single: true, Tasks: []string{"shop/web.1#1"}},
			{Name: "standby", Tasks: []string{"shop/web.2#1", "shop/web.3#1"}},
		}
		c.spoil(stack, s)
		var got []found
		for _, f := range slices.DeleteFunc(p.Examine(), Finding.IsRoutine) {
			got = append(got, found{f.Code, f.Severity})
		}
		require.Equal(t, c.want, got, name)
	}
}
