package deploy

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestKeptParams(t *testing.T) {
	stable := &api.Release{Outcome: api.OutcomeSucceeded, ParamsJson: `{"a": 1, "b": 1}`}
	failed := &api.Release{Outcome: api.OutcomeRolledBack, ParamsJson: `{"a": 2}`}
	for want, releases := range map[string][]*api.Release{
		`{"a":1,"b":9}`: {failed, stable},
		`{"a":2,"b":9}`: {failed},
		`{"a":3,"b":9}`: {{ParamsJson: `{"a": 3}`}, stable},
		`{"b":9}`:       {{Outcome: api.OutcomeSucceeded}, stable},
	} {
		got, err := keptParams(releases, `{"b": 9}`)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

func TestKeptParamsChooseNoCommandOrFile(t *testing.T) {
	stack := func(b *api.BuildSpec) *api.StackSpec {
		return &api.StackSpec{Services: []*api.ServiceSpec{{Name: "web", Task: &api.TaskSpec{Build: b}}}}
	}
	own := stack(&api.BuildSpec{Context: "app"})
	require.NoError(t, checkKeptBuilds(own, stack(&api.BuildSpec{
		Context: "app", Target: "debug", Args: map[string]string{"V": "2"},
	})))
	for _, b := range []*api.BuildSpec{
		{Context: ".."}, {Command: []string{"make"}}, {Image: "other"},
		{Context: "app", Ssh: []string{"default"}}, {Context: "app", Contexts: map[string]string{"a": ".."}},
		{Context: "app", CacheFrom: []string{"a"}}, {Context: "app", CacheTo: []string{"a"}},
		{Context: "app", Secrets: []*api.BuildSecret{{Id: "a", Env: "TOKEN"}}},
	} {
		require.ErrorContains(t, checkKeptBuilds(own, stack(b)), "--set")
	}
}
