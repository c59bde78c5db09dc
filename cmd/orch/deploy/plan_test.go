package deploy

import (
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"orch/cmd/orch/language"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/playbooks/compose"
	"orch/playbooks/eval"
)

func TestAnUnreadableSecretDoesNotRevealOthersInAPlan(t *testing.T) {
	readable := compose.Secret{Name: "motto", Own: true, Known: true, Value: "correct-horse-battery"}
	unreadable := compose.Secret{Name: "folder", Own: true, Known: true, File: t.TempDir()}
	stack := &api.StackSpec{Name: "shop", Configs: []*api.ConfigSpec{
		{Name: "greeting", Digest: "1", Content: []byte("hello " + readable.Value)},
	}}
	for i, secrets := range [][]compose.Secret{{readable}, {readable, unreadable}, {unreadable, readable}} {
		r := &language.Evaluated{Result: &eval.Result{Spec: stack}, Projects: language.Projects{Secrets: secrets}}
		cmd := &cobra.Command{}
		cmd.SetContext(t.Context())
		plan, _, err := planFor(cmd, nil, r, "", nil, buildFlags{}, nil, true)
		require.NoError(t, err)
		require.Equal(t, spec.Withheld, string(plan.Spec.Configs[0].Content), "case %d", i)
	}
}
