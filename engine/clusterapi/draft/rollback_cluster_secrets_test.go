package draft

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestARollbackSaysHowAClusterSecretGoesBack(t *testing.T) {
	h := newHistory(t)
	value := func(text string) *api.SecretValue {
		sealed, err := h.b.Seal("", "token", []byte(text))
		require.NoError(t, err)
		return sealed
	}
	_, err := h.Propose(&api.Command{Kind: &api.Command_PutSecret{PutSecret: value("a")}})
	require.NoError(t, err)
	web := &api.ServiceSpec{
		Name: "web", Mode: api.ModeReplicated, Replicas: 1, Update: &api.RolloutPolicy{},
		Task: &api.TaskSpec{
			Runtime: api.RuntimeDocker, Image: "v1", Secrets: []*api.FileRef{{Name: "token", Path: "/token"}},
		},
	}
	h.commit(h.b.complete(t.Context(), &Draft{Release: &api.Release{Stack: "app", Spec: &api.StackSpec{
		Name: "app", Services: []*api.ServiceSpec{web}, Secrets: []*api.SecretSpec{{Name: "token", External: true}},
	}}}))

	h.commit(h.b.Scale(t.Context(), "app/web", 2, nil))
	_, err = h.rollback("--secrets")
	require.EqualError(t, err, `stack "app" is at release 2, which is the same as release 1 apart from restarts, `+
		"scaling and secrets, and keeps no older version that succeeded: there is nothing to roll back to")

	const advice = "`orch secret rotate token --from FILE`"
	h.commit(h.b.Rotate(t.Context(), "app", value("b")))
	for _, args := range []string{"", "--secrets", "web --secrets"} {
		_, err = h.rollback(args)
		require.ErrorContains(t, err, "at release 3")
		require.ErrorContains(t, err, "Secret token has changed since release 2, and can't go back")
		require.ErrorContains(t, err, advice)
	}
	d, err := h.rollback("1 --secrets")
	require.NoError(t, err)
	require.Contains(t, strings.Join(d.Warnings, "\n"), advice)
}
