package compose_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/playbooks/compose"
	"orch/playbooks/compose/project"
	"orch/playbooks/eval"
)

// importWithBuildSecret imports a project whose build needs the variable TOKEN, which .env sets.
func importWithBuildSecret(
	t *testing.T, shell map[string]string, o compose.Options,
) (*compose.Playbook, *api.StackSpec) {
	dir := t.TempDir()
	for name, content := range map[string]string{
		"Dockerfile": "FROM scratch\n",
		".env":       "TOKEN=from-the-file\n",
		"compose.yml": "name: shop\nservices: {web: {build: {context: ., secrets: [npm]}}}\n" +
			"secrets: {npm: {environment: TOKEN}}\n",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644))
	}
	files := []string{filepath.Join(dir, "compose.yml")}
	p, err := project.Read(t.Context(), project.Options{Files: files, Run: o.Deploy, Shell: shell})
	require.NoError(t, err)
	made, err := compose.Import(p, o)
	require.NoError(t, err)
	require.NotContains(t, string(made.Text), "from-the")
	r, err := eval.Eval(t.Context(), eval.Options{Bundle: bundle(made)})
	require.NoError(t, err)
	return made, r.Spec
}

func TestABuildGetsItsSecretFromTheShellOrTheEnvFile(t *testing.T) {
	for want, shell := range map[string]map[string]string{
		"from-the-file":  nil,
		"from-the-shell": {"TOKEN": "from-the-shell"},
	} {
		made, stack := importWithBuildSecret(t, shell, compose.Options{Deploy: true})
		require.Equal(t, map[string]string{"TOKEN": want}, made.BuildVariables)
		require.Equal(t, "TOKEN", stack.Services[0].Task.Build.GetSecrets()[0].Env)
	}

	saved, _ := importWithBuildSecret(t, nil, compose.Options{})
	require.Empty(t, saved.BuildVariables)
	require.Contains(t, saved.Notes[0].Text, "the playbook reads TOKEN from your shell")
}

func TestAServiceThatWasDeployedWithoutItsBuildSecretStaysUnbuilt(t *testing.T) {
	_, fresh := importWithBuildSecret(t, nil, compose.Options{Deploy: true})
	_, deployed := importWithBuildSecret(t, nil, compose.Options{
		Deploy: true, Target: compose.Target{Unbuilt: []string{"web"}},
	})
	for outcome, isBuilt := range map[string]bool{api.OutcomeSucceeded: false, api.OutcomeFailed: true} {
		target := compose.Target{Stack: deployed}
		target.ReadReleases([]*api.Release{{Number: 1, Spec: deployed, Outcome: outcome}})
		target.FindUnbuilt(fresh)
		_, next := importWithBuildSecret(t, nil, compose.Options{Deploy: true, Target: target})
		require.Equal(t, isBuilt, next.Services[0].Task.Build != nil, outcome)
	}
}
