package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
)

// A database's changed password needs an answer on a terminal, and only gets a warning otherwise.
func TestAChangedPasswordAsksOnATerminal(t *testing.T) {
	c := e2e.NewLocal(t)
	c.Start()
	path := c.Write("compose.yml", `
name: shop
services:
  db:
    image: postgres
    pull_policy: never
    environment: [POSTGRES_PASSWORD]
    volumes: ["data:/var/lib/postgresql/data"]
    deploy: {replicas: 0}
volumes: {data: {}}
`)
	c.Write(".env", "POSTGRES_PASSWORD=the-first\n")
	c.Orch("deploy", path)
	c.Write(".env", "POSTGRES_PASSWORD=the-second\n")
	for _, args := range [][]string{{"deploy", path}, {"deploy", path, "--yes"}} {
		out, err := c.Command(args...).CombinedOutput()
		require.Error(t, err)
		e2e.Says(t, string(out), "Unless the database already has the new password", "--accept lockout")
	}
	c.Orch("deploy", path, "--accept", "lockout")

	c.Write(".env", "POSTGRES_PASSWORD=the-third\n")
	for _, step := range []struct{ answer, result string }{{"n", "Nothing was changed."}, {"y", "shop: release 3"}} {
		cmd := c.Command("deploy", path)
		p := e2e.SitAt(t, cmd)
		p.Sees("POSTGRES_PASSWORD of shop/db changes")
		p.Sees("[y/N]")
		p.Types(step.answer + "\r")
		p.Sees(step.result)
		require.Equal(t, step.answer == "y", cmd.Wait() == nil)
	}
}
