package clusterapi_test

import (
	"bytes"
	"context"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/engine/security/registry"
	"orch/engine/security/seal"
	"orch/engine/store/backup"
)

func (d *desk) login(host, stacks, password string) (replaced bool) {
	d.Helper()
	r, err := d.PutRegistryLogin(d.Context(), connect.NewRequest(&api.PutRegistryLoginRequest{
		Host: host, Stacks: stacks, Credential: &api.RegistryCredential{Username: "ann", Password: password},
	}))
	require.NoError(d, err)
	return r.Msg.Replaced
}

// withTask deploys stack s with a single task, and returns the nodes with and without it.
func (d *desk) withTask() (with, without string) {
	d.tags["app:1"] = &api.ImageDigest{Digest: "sha256:1"}
	d.declare("always", "app:1")
	d.apply(&api.ApplyRequest{})
	with = d.View().TasksOf("s/app")[0].NodeId
	return with, map[string]string{"a": "b", "b": "a"}[with]
}

func TestRegistryLoginsReachOnlyNodesOfTheStack(t *testing.T) {
	d := newDesk(t)
	d.Key = seal.NewKey()
	with, without := d.withTask()
	server := registry.Server{View: d.View, Key: d.Key}
	ask := func(node, host, stack string) string {
		r, err := server.GetRegistryCredential(ca.With(t.Context(), ca.Identity{Role: ca.Agent, ID: node}),
			connect.NewRequest(&api.GetRegistryCredentialRequest{Host: host, Stack: stack}))
		if err != nil {
			return connect.CodeOf(err).String()
		}
		return r.Msg.Credential.GetPassword()
	}
	require.Empty(t, ask(with, "docker.io", "s"))
	require.False(t, d.login("https://index.docker.io/v1/", "*", "for-all"))
	require.False(t, d.login("docker.io", "s", "old"))
	require.True(t, d.login("registry-1.docker.io", "s", "for-s"))
	require.Equal(t, "for-s", ask(with, "docker.io", "s"))
	require.Empty(t, ask(with, "ghcr.io", "s"))
	require.Equal(t, "failed_precondition", ask(with, "docker.io", "other"))
	require.Equal(t, "failed_precondition", ask(without, "docker.io", "s"))

	list, err := d.ListRegistryLogins(t.Context(), connect.NewRequest(&api.ListRegistryLoginsRequest{}))
	require.NoError(t, err)
	require.Len(t, list.Msg.Logins, 2)
	require.Empty(t, list.Msg.Logins[0].Sealed)

	logout := connect.NewRequest(&api.DeleteRegistryLoginRequest{Host: "index.docker.io", Stacks: "s"})
	_, err = d.DeleteRegistryLogin(t.Context(), logout)
	require.NoError(t, err)
	_, err = d.DeleteRegistryLogin(t.Context(), logout)
	require.Equal(t, connect.CodeNotFound, connect.CodeOf(err))

	var file bytes.Buffer
	require.NoError(t, backup.Write(&file, d.View(), d.Key, "test"))
	require.NotContains(t, file.String(), "for-all")
	header, restored, err := backup.Read(&file)
	require.NoError(t, err)
	server = registry.Server{View: restored.View, Key: seal.Key(header.DataKey)}
	require.Equal(t, "for-all", ask(with, "docker.io", "s"))
}

// passwords is a desk whose nodes record the passwords that queries bring them.
type passwords struct {
	*desk
	byNode map[string]string
}

func (p passwords) Ask(ctx context.Context, node string, ask *api.Ask) (*api.Answer, error) {
	if q := ask.GetRegistryLogin(); q != nil {
		p.byNode[node] = q.Credential.Password
		return &api.Answer{RegistryLogin: &api.RegistryLoginCheck{Problem: "403 Forbidden", Refused: true}}, nil
	}
	p.mu.Lock()
	if c := ask.GetImage().GetCredential(); c != nil {
		p.byNode[node] = c.Password
	}
	p.mu.Unlock()
	return p.desk.Ask(ctx, node, ask)
}

func TestAPlanBringsALoginOnlyWhereItsOperatorCouldDeployIt(t *testing.T) {
	d := newDesk(t)
	d.login("docker.io", "s", "hunter2")
	with, without := d.withTask()
	for _, c := range []struct {
		operator *api.Operator
		want     map[string]string
	}{
		{&api.Operator{Name: "own", Role: api.RoleDeploy, Stacks: []string{"s"}},
			map[string]string{with: "hunter2", without: "hunter2"}},
		{&api.Operator{Name: "viewer", Role: api.RoleView}, map[string]string{with: "hunter2"}},
	} {
		c.operator.KeyDigest = c.operator.Name
		_, err := d.Propose(t.Context(), &api.Command{Kind: &api.Command_PutOperator{PutOperator: c.operator}})
		require.NoError(t, err)
		nodes := passwords{d, map[string]string{}}
		d.Nodes, d.asked = nodes, nil
		d.declare("always", "app:1")
		plan, err := d.Plan(ca.With(t.Context(), ca.Identity{Role: ca.Operator, ID: c.operator.Name}),
			connect.NewRequest(&api.PlanRequest{Bundle: &api.Bundle{Hash: "b"}}))
		require.NoError(t, err)
		require.NotContains(t, plan.Msg.String(), "hunter2")
		require.Equal(t, c.want, nodes.byNode, c.operator.Name)
		require.Contains(t, c.want, d.asked[0], "the node that asks the registry has the login")
	}
}

func TestALoginIsOnlyTriedByANodeThatCouldGetIt(t *testing.T) {
	d := newDesk(t)
	with, _ := d.withTask()
	nodes := passwords{d, map[string]string{}}
	d.Nodes = nodes
	try := func(stacks string) *api.RegistryLoginCheck {
		r, err := d.PutRegistryLogin(t.Context(), connect.NewRequest(&api.PutRegistryLoginRequest{
			Host: "r.test", Stacks: stacks, Check: true,
			Credential: &api.RegistryCredential{Username: "ann", Password: "for " + stacks},
		}))
		require.NoError(t, err)
		require.NotNil(t, d.View().RegistryLogin("r.test", stacks), "it is stored whatever the result")
		return r.Msg.Check
	}
	require.True(t, try("s").Refused)
	require.Contains(t, try("other").Problem, "Docker isn't available")
	require.Contains(t, try("s*").Problem, "Docker isn't available", "the stack uses its more specific login")
	require.Equal(t, map[string]string{with: "for s"}, nodes.byNode)
}
