package docker

import (
	"crypto/rand"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
)

// A build that orch can't do is refused until a node has the image that `docker compose build` would create.
func TestAnUnsupportedBuildNeedsItsImageOnDocker(t *testing.T) {
	c := e2e.NewLocal(t)
	image := suiteImage(c)
	c.Start()
	project := "unbuilt-" + strings.ToLower(rand.Text()[:8])
	path := c.Write("compose.yml", `
name: `+project+`
services:
  web:
    build: .
    pull_policy: never # so that no registry is asked
    entrypoint: [/prog, wait]
    environment: {API_KEY: open-sesame}
    deploy: {update_config: {monitor: 0s}}
`)
	for command, exitCode := range map[string]int{"plan": 3, "deploy": 1} {
		cmd := c.Command(command, path)
		out, _ := cmd.CombinedOutput()
		require.Equal(t, exitCode, cmd.ProcessState.ExitCode(), "%s", out)
		e2e.Says(t, string(out), "Dockerfile is missing: create it. No available node has the image "+project+"-web")
	}
	require.NotContains(t, c.Orch("stack", "ls")+c.Orch("secret", "ls"), project)

	// The release of a stopped stack succeeds without the image.
	e2e.Says(t, c.Orch("deploy", path, "--no-start"), "the stack can't start while an image is missing")
	out, err := c.Command("deploy", path).CombinedOutput()
	require.Error(t, err)
	e2e.Says(t, string(out), "nothing was changed, because an image is missing")

	e2e.Must(t, e2e.Command(t, "docker", "tag", image, project+"-web").Run())
	t.Cleanup(func() { e2e.Must(t, exec.Command("docker", "image", "rm", "-f", project+"-web").Run()) })
	c.Orch("deploy", path)
	e2e.Says(t, c.Orch("deploy", path), "unchanged")
}
