package draft

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

func TestARotationNamesTheClientsThatKeepTheOldValueForAWhile(t *testing.T) {
	service := func(name, secret string, dependsOn ...*api.Dependency) *api.ServiceSpec {
		return &api.ServiceSpec{
			Name: name, Mode: api.ModeReplicated, Replicas: 1, DependsOn: dependsOn,
			Task: &api.TaskSpec{
				Runtime: api.RuntimeDocker, Image: "v1", Secrets: []*api.FileRef{{Name: secret, Path: "/secret"}},
			},
		}
	}
	db := &api.Dependency{Service: "db", Condition: "ready"}
	stack := &api.StackSpec{
		Name:    "app",
		Secrets: []*api.SecretSpec{{Name: "password", Generate: 16}, {Name: "token", Generate: 16}},
		Services: []*api.ServiceSpec{
			service("db", "password"), service("web", "password", db), service("mail", "token", db),
		},
	}
	h := newHistory(t)
	first := &Draft{Release: &api.Release{Stack: "app", Spec: stack, CausePhrase: phrase.Run}}
	h.commit(h.b.complete(t.Context(), first))
	warnings := func(secret string) []string {
		value, err := h.b.Seal("app", secret, []byte("new"))
		require.NoError(t, err)
		d, err := h.b.Rotate(t.Context(), "app", value)
		require.NoError(t, err)
		return d.Warnings
	}
	require.Equal(t, []string{"Service db gets the new value first. If that is its password, the old tasks of web " +
		"can't log in from then until they are replaced."}, warnings("password"))
	require.Empty(t, warnings("token"))
}

func TestARotationSaysHowToSkipTheStepsOfAStrategy(t *testing.T) {
	d := &Draft{Release: &api.Release{Stack: "app"}}
	services := []*api.ServiceSpec{
		{Name: "mail"}, {Name: "web", Update: &api.RolloutPolicy{Strategy: "@orch//traffic.star:guarded"}},
	}
	require.Equal(t, " Once the rollout of web has begun, `orch rollout promote app/web --full` skips its waits.",
		d.adviceToHurry(services))
}
