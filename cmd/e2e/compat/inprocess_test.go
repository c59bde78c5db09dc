package compat

import (
	"context"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e/inprocess"
	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/orch/deploy"
	"orch/cmd/orch/language"
)

// runInProcess is like run, but starts no program. It changes the working directory and the environment until the test
// ends, so the test can't be a parallel one.
func (d deployment) runInProcess(t *testing.T, args ...string) (stdout, stderr string) {
	t.Chdir(d.files)
	replaceEnvironment(t, d.environment(t))
	var out, notes strings.Builder
	runChild := language.RunChild
	defer func() { language.InChild, language.RunChild = false, runChild }()
	language.InChild = true
	language.RunChild = func(ctx context.Context, _ string, args []string, stdout io.Writer) (int, error) {
		return execute(ctx, args, stdout, &notes), nil
	}
	execute(t.Context(), append(args, d.playbook(t)), &out, &notes) // callers check the output
	return out.String(), notes.String()
}

// execute runs a command that deploys or evaluates a playbook, and returns its exit code.
func execute(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	root := inprocess.Root(stdout, stderr, append(deploy.Commands(), language.Commands(deploy.PrintPlan)...))
	clients.AddContextFlag(root)
	return cli.Execute(ctx, root, args, clients.Explain)
}

// replaceEnvironment leaves only these variables set until the test ends, because Compose files can read any variable.
func replaceEnvironment(t *testing.T, variables []string) {
	for _, variable := range os.Environ() {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value) // so that it is restored
		require.NoError(t, os.Unsetenv(name))
	}
	for _, variable := range variables {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
}
