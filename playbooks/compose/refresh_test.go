package compose_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/playbooks/compose"
	"orch/playbooks/eval"
)

func TestAServiceAsksForRefreshes(t *testing.T) {
	for value, wantAge := range map[string]time.Duration{
		`"Sun 03:00-05:00"`:                       72 * time.Hour,
		`{hours: "Sun 03:00-05:00", min_age: 1d}`: 24 * time.Hour,
	} {
		text := "services: {refresh: {image: 'app:1', x-orch-refresh: false}, " +
			"web: {image: 'web:1', x-orch-refresh: " + value + "}}"
		r, err := eval.Eval(t.Context(), eval.Options{Bundle: bundle(forRun(t, text, nil, compose.Target{}))})
		require.NoError(t, err)
		require.Nil(t, r.Spec.Services[0].Refresh)
		policy := r.Spec.Services[1].Refresh
		require.Equal(t, "Sun 03:00-05:00", policy.Hours)
		require.Equal(t, wantAge, policy.MinAge.AsDuration())
	}
}

func TestMistakesInTheKeyForRefreshes(t *testing.T) {
	for key, want := range map[string]string{
		"x-orch-refresh: true":                          "must be hours such as",
		"x-orch-refresh: {min_age: 1d}":                 "a mapping with the key hours",
		"x-orch-refresh: {hours: '03:00-04:00', at: 1}": `has no key "at"`,
		"x-orch-refesh: '03:00-04:00'":                  `did you mean "x-orch-refresh"`,
		"deploy: {x-orch-refresh: '03:00-04:00'}":       "belongs in a service",
	} {
		_, err := newDisk(t).try(t, compose.Target{}, "a: ], "+key+", tmpfs: [")
		require.ErrorContains(t, err, want)
	}
}
