package cli

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"orch/cmd/e2e"
	"orch/engine/security/login/testprovider"
)

// Jobs of GitHub Actions and GitLab CI log in with their ID tokens, and deploy.
func TestLoginOfCiJobs(t *testing.T) {
	github, stop := testprovider.GitHubActions()
	defer stop()
	gitlab, stop := testprovider.GitLabCI()
	defer stop()
	c := e2e.NewLocal(t)
	c.Start()
	// job returns a function that runs a command in a job with these variables, and checks its result and output.
	job := func(env ...string) func(succeeds bool, want string, args ...string) {
		home := t.TempDir()
		return func(succeeds bool, want string, args ...string) {
			t.Helper()
			cmd := c.Command(args...)
			cmd.Env = append(cmd.Env, "ORCH_CONFIG="+home, "ORCH_HOME="+home, "ORCH_CONTEXT=", "ORCH_ID_TOKEN=",
				"ACTIONS_ID_TOKEN_REQUEST_URL=")
			cmd.Env = append(cmd.Env, env...)
			if out, err := cmd.CombinedOutput(); (err == nil) != succeeds || !strings.Contains(string(out), want) {
				t.Errorf("orch %s: %v, want %q in:\n%s", strings.Join(args, " "), err, want, out)
			}
		}
	}
	added := c.Orch("cluster", "trust", "add", "github", "--issuer", github.Issuer, "--repository-id", "74",
		"--ref", "refs/heads/main", "--role", "deploy", "--stack", "shop")
	c.Orch("cluster", "trust", "add", "gitlab", "--issuer", gitlab.Issuer+"/", "--repository-id", "20", "--name", "lab",
		"--ref", "refs/heads/main", "--event", "push", "--event", "web", "--claim", "ref_protected=true",
		"--role", "view")
	e2e.Says(t, c.Orch("cluster", "trust", "ls"), "github-74", "event_name=push,schedule,workflow_dispatch",
		"pipeline_source=push,web project_id=20 ref_path=refs/heads/main")
	file := filepath.Join(c.Home, "prod.orch-login.json")
	e2e.Says(t, c.Orch("cluster", "login", "file", "--out", file), "orch login --ci "+file)
	var written struct {
		Login struct {
			Audience string `json:"ci_audience"`
		}
	}
	e2e.Must(t, json.Unmarshal([]byte(e2e.Read(t, file)), &written))
	audience, login := written.Login.Audience, []string{"login", "--ci", file}
	e2e.Says(t, added, "The audience of their tokens is "+audience+".")

	first, second := job(github.ActionsEnv(nil)...), job(github.ActionsEnv(map[string]any{"run_id": "9002"})...)
	first(true, "your role is deploy", login...)
	second(true, "your role is deploy", login...)
	first(true, "", "deploy", c.Write("shop.star", `stack("shop")`))
	second(false, "may only change the stacks shop", "deploy", c.Write("bank.star", `stack("bank")`))
	run := "repository acme/shop, commit " + testprovider.Commit + ", run 9001 attempt 1"
	e2e.Says(t, c.Orch("audit"), "log in (deploy shop), from 127.0.0.1, "+run,
		"stack shop: run (release 1), from 127.0.0.1, "+run)

	job(github.ActionsEnv(map[string]any{"event_name": "pull_request_target"})...)(
		false, `doesn't admit the claim event_name = "pull_request_target"`, login...)
	job()(false, audience, login...)
	job()(false, "only for CI jobs", "login", file)

	token := "ORCH_ID_TOKEN=" + gitlab.Token(audience, nil)
	pipeline := job(token)
	pipeline(true, "your role is view", login...)
	c.Orch("cluster", "trust", "rm", "github-74")
	first(false, "this CI login has expired or was revoked", "stack", "ls")
	pipeline(true, "shop", "stack", "ls")

	c.Kill()
	c.Start()
	c.Orch("cluster", "login", "file", "--out", file) // a cluster of one has a new port after each start
	job(token)(false, "already been used", login...)
	job("ORCH_ID_TOKEN="+gitlab.Token(audience, nil))(true, "your role is view", login...)
	c.Orch("down")
}
