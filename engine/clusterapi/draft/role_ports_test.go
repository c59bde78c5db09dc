package draft

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestWarnsOfAPortWhoseRoleNoTaskChecks(t *testing.T) {
	h := newHistory(t)
	draft := func(publish uint32, portRole string, roles ...string) *Draft {
		db := &api.ServiceSpec{
			Name: "db", Mode: api.ModeReplicated, Replicas: 2, Update: &api.RolloutPolicy{},
			Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "db"},
			Ports: []*api.PortSpec{
				{Target: 5432, Publish: publish, Protocol: api.ProtocolTCP, Mode: api.PortIngress, Role: portRole},
			},
		}
		for _, name := range roles {
			check := &api.HealthCheck{Type: api.HealthTCP, Port: 5432}
			db.Task.Roles = append(db.Task.Roles, &api.Role{Name: name, Check: check})
		}
		stack := &api.StackSpec{Name: "app", Services: []*api.ServiceSpec{db}}
		d, err := h.b.complete(t.Context(), &Draft{Release: &api.Release{Stack: "app", Spec: stack}})
		require.NoError(t, err)
		return d
	}
	deploy := func(d *Draft) {
		require.Empty(t, d.Warnings)
		h.commit(d, nil)
	}
	warns := func(role string, d *Draft) {
		t.Helper()
		want := `Port 5432 of service app/db .* role "` + role + `".* deploy the new roles first`
		require.Regexp(t, want, strings.Join(d.Warnings, "\n"))
	}
	deploy(draft(5432, ""))
	warns("primary", draft(5432, "primary", "primary"))
	require.Empty(t, draft(5433, "primary", "primary").Warnings, "a new port has no clients yet")

	deploy(draft(5432, "", "primary"))
	deploy(draft(5432, "primary", "primary"))
	warns("leader", draft(5432, "leader", "leader"))

	require.NoError(t, h.SetStack("app", api.StackStop))
	warnings := strings.Join(draft(5432, "leader", "leader").Warnings, "\n")
	require.NotContains(t, warnings, "Port 5432", "the stack is stopped")
}
