package cluster

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"orch/cmd/internal/clients"
	"orch/engine/api"
)

// infoCluster only says which cluster it is.
type infoCluster struct {
	clients.Cluster
	cluster *api.Cluster
}

func (c infoCluster) Info(
	context.Context, *connect.Request[api.InfoRequest],
) (*connect.Response[api.InfoResponse], error) {
	return connect.NewResponse(&api.InfoResponse{Cluster: c.cluster}), nil
}

func TestBootstrapKeepsASelectedContextOfTheCluster(t *testing.T) {
	t.Setenv("ORCH_CONFIG", t.TempDir())
	t.Setenv("ORCH_CONTEXT", "")
	prod := &api.Cluster{Id: "1", Name: "prod"}
	clusters := map[string]*api.Cluster{
		"prod": prod, "admin": prod, "revoked": nil,
		"lab": {Id: "2"}, "fork": {Id: "1", Lineage: &api.Lineage{Id: "f"}},
	}
	dialContext = func(_ context.Context, name string) (clients.Cluster, error) {
		return infoCluster{cluster: clusters[name]}, nil
	}
	t.Cleanup(func() { dialContext = clients.Dial })
	key, _, err := clients.NewKey()
	require.NoError(t, err)
	for name, c := range clusters {
		creds := &api.OperatorCredentials{ClusterId: cmp.Or(c, prod).Id}
		require.NoError(t, clients.SaveCredentials(name, creds, key))
	}
	for selected, want := range map[string]string{"admin": "admin", "revoked": "prod", "lab": "prod", "fork": "prod"} {
		require.NoError(t, clients.UseContext(selected))
		f := &bootstrapFlags{}
		require.NoError(t, f.saveOperator(t.Context(), prod, nil, nil))
		got, err := clients.CurrentContext()
		require.NoError(t, err)
		require.Equal(t, want, got, selected)
		require.Equal(t, want, f.context, "the context for --join")
		require.Equal(t, want != selected, f.contextNotes != "")
	}
}

func TestAResetKeepsTheContextOfASilentCluster(t *testing.T) {
	t.Setenv("ORCH_CONFIG", t.TempDir())
	t.Setenv("ORCH_CONTEXT", "")
	dialContext = func(ctx context.Context, name string) (clients.Cluster, error) {
		if name == "slow" {
			<-ctx.Done()
		}
		return nil, cmp.Or(ctx.Err(), errors.New("connection refused"))
	}
	t.Cleanup(func() { dialContext = clients.Dial })
	key, _, err := clients.NewKey()
	require.NoError(t, err)
	for _, name := range []string{"slow", "ended"} {
		require.NoError(t, clients.SaveCredentials(name, &api.OperatorCredentials{ClusterId: "1"}, key))
	}
	var out strings.Builder
	synctest.Test(t, func(t *testing.T) {
		cmd := &cobra.Command{}
		cmd.SetContext(t.Context())
		cmd.SetOut(&out)
		require.NoError(t, removeEndedContexts(cmd, []string{"1"}, false))
	})
	left, err := contextsOf("1")
	require.NoError(t, err)
	require.Equal(t, []string{"slow"}, left)
	require.Contains(t, out.String(), "`orch context rm slow`")
}

func TestNoFirewallIsBlamedForAnEngineThatIsDown(t *testing.T) {
	info := &api.InfoResponse{Engines: []*api.EngineStatus{{Name: "n2", State: api.EngineUnreachable}}}
	nodes := []*api.Node{{Name: "n1", Status: api.NodeUp}, {Name: "n3", Status: api.NodeDown}}
	for name, isDown := range map[string]bool{"n1": false, "n2": true, "n3": true} {
		f := &bootstrapFlags{}
		f.warnOfUnreached([]string{name}, 3, info, nodes)
		require.Equal(t, isDown, strings.Contains(f.contextNotes, "its host is on"), f.contextNotes)
		require.Equal(t, !isDown, strings.Contains(f.contextNotes, "firewall"), f.contextNotes)
	}
}

func TestBootstrapReplacesADeletedContext(t *testing.T) {
	t.Setenv("ORCH_CONFIG", t.TempDir())
	t.Setenv("ORCH_CONTEXT", "")
	sign := func(_ context.Context, name string, _ []byte) (*api.OperatorCredentials, error) {
		if name == operatorName() {
			return nil, errors.New("it already exists, with another key")
		}
		return &api.OperatorCredentials{ClusterId: "1"}, nil
	}
	f := &bootstrapFlags{}
	require.NoError(t, f.saveOperator(t.Context(), &api.Cluster{Id: "1", Name: "prod"}, nil, sign))
	require.Contains(t, f.contextNotes, "`orch operator rm "+operatorName()+"`")
	_, err := clients.ReadContext("prod")
	require.NoError(t, err)
}

func TestARehearsalDoesNotAdviseRevokingTheRealKey(t *testing.T) {
	sign := func(_ context.Context, name string, _ []byte) (*api.OperatorCredentials, error) {
		if name == operatorName() {
			return nil, errors.New("it already exists, with another key")
		}
		return &api.OperatorCredentials{}, nil
	}
	f := &bootstrapFlags{}
	f.backup.rehearse = true
	_, _, err := f.addOperator(t.Context(), nil, sign)
	require.NoError(t, err)
	require.Empty(t, f.contextNotes)
}
