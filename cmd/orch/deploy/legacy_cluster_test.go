package deploy

import (
	"context"
	"errors"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/playbooks/eval"
)

func TestOldClusterIsToldToUpgrade(t *testing.T) {
	for _, refusal := range []string{
		`compose.star:3:41: config has no parameter "writable"`, "x.star:1:5: undefined: backup",
		`x.star:1:9: constraint "node.name == a": "node.name" is not one of node.id, node.hostname`,
	} {
		require.Regexp(t, "^orch: the cluster .* run `orch upgrade HOSTS`\n", withUpgradeAdvice(refusal, 10))
		require.Equal(t, refusal, withUpgradeAdvice(refusal, api.CommandSet))
	}
	require.Regexp(t, "^no node has Docker\n.*orch upgrade", withUpgradeAdvice("no node has Docker", 10))
	require.Equal(t, "run `orch upgrade`", withUpgradeAdvice("run `orch upgrade`", 10))
}

// deniedOldCluster has engines that keep no scripts, and shows its caller no playbook.
type deniedOldCluster struct{ clients.Cluster }

func (deniedOldCluster) Info(
	context.Context, *connect.Request[api.InfoRequest],
) (*connect.Response[api.InfoResponse], error) {
	return connect.NewResponse(&api.InfoResponse{Cluster: &api.Cluster{Version: keepsScripts - 1}}), nil
}

func (deniedOldCluster) GetPlaybook(
	context.Context, *connect.Request[api.GetPlaybookRequest],
) (*connect.Response[api.GetPlaybookResponse], error) {
	return nil, connect.NewError(connect.CodePermissionDenied, errors.New("denied"))
}

func TestARestartForANewerLibraryIsExplained(t *testing.T) {
	var said strings.Builder
	cmd := &cobra.Command{}
	cmd.SetContext(t.Context())
	cmd.SetErr(&said)
	bundle := &api.Bundle{Files: []*api.BundleFile{{Path: spec.LibraryPrefix + "postgres.star"}}}
	r := &eval.Result{Spec: &api.StackSpec{Name: "shop"}, Bundle: bundle}
	require.NoError(t, keepReleasedLibrary(cmd, deniedOldCluster{}, r))
	require.Regexp(t, "database of stack shop may be restarted.*orch upgrade", said.String())
}
