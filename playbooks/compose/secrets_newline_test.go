package compose_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/playbooks/compose"
	"orch/playbooks/eval"
)

// withKey deploys services over a stack, with the variable KEY unless that is empty.
func withKey(t *testing.T, deployed *api.StackSpec, key, services string) (stack *api.StackSpec, notes string) {
	shell := map[string]string{}
	if key != "" {
		shell["KEY"] = key
	}
	p := forRun(t, "services:\n"+services, shell, compose.Target{Stack: deployed}, "a.env", `HOST_KEY="file\n\n"`)
	r, err := eval.Eval(t.Context(), eval.Options{Bundle: bundle(p)})
	require.NoError(t, err)
	return r.Spec, notesOf(p)
}

func TestSecretsKeepTheirNewlines(t *testing.T) {
	const services = `  a:
    image: x
    env_file: a.env
    environment: {SSH_KEY: "one\ntwo\n", KEY: , HEADER: "<${KEY}>"}
    entrypoint: ["${KEY}"]
    command: run ${KEY}
    configs: [c]
configs: {c: {content: "${KEY}\n"}}`
	stack, notes := withKey(t, nil, "key\r\n", services)
	require.Empty(t, notes)
	values := map[string]string{"KEY": "key\r\n", "a.SSH_KEY": "one\ntwo\n", "a.HOST_KEY": "file\n\n"}
	task, _ := api.FillProgram(stack.Services[0].Task, values)
	require.Equal(t, map[string]string{
		"SSH_KEY": "one\ntwo\n", "KEY": "key\r\n", "HEADER": "<key\r\n>", "HOST_KEY": "file\n\n",
	}, task.Env)
	require.Equal(t, []string{"key\r\n", "run", "key"}, api.CommandWords(task))
	require.Equal(t, "key\r\n\n", api.FillSecrets(string(stack.Configs[0].Content), values))
	for _, key := range []string{"key\r\n", ""} {
		again, _ := withKey(t, stack, key, services)
		require.Empty(t, spec.Changes(stack, again), "KEY=%q", key)
	}
}

func TestADeployedPasswordOnlyGetsItsNewlineOnRequest(t *testing.T) {
	const db = "  db: {image: x, environment: {PASSWORD: '${KEY}'}}\n"
	const app = `  app: {image: x, environment: {PASSWORD: "word\n", SSH_KEY: "other\n"}}` + "\n"
	released, _ := withKey(t, nil, "word", db) // earlier versions made the same of "word\n"
	stack, notes := withKey(t, released, "word\n", db)
	require.Empty(t, spec.Changes(released, stack))
	require.Contains(t, notes, "label orch-newlines=KEY\n")

	for range 2 {
		stack, notes = withKey(t, stack, "word\n", db+app)
		require.Equal(t, "${orch:secret:KEY}", spec.Find(stack.Services, "db").Task.Env["PASSWORD"])
		require.Equal(t, map[string]string{
			"PASSWORD": "${orch:secret:app.PASSWORD}", "SSH_KEY": "${orch:secret:app.SSH_KEY}\n",
		}, spec.Find(stack.Services, "app").Task.Env)
	}
	require.Contains(t, notes, "label orch-newlines=KEY&app.PASSWORD\n")

	stack, notes = withKey(t, stack, "word\n", db+app+"  c: {image: x, labels: [orch-newlines=KEY&app.PASSWORD]}")
	require.Empty(t, notes)
	require.Equal(t, "${orch:secret:KEY}\n", spec.Find(stack.Services, "db").Task.Env["PASSWORD"])
}

func TestTheDataOfARemovedStackKeepsItsPassword(t *testing.T) {
	const file = `services: {db: {image: x, environment: {PASSWORD: "word\n", SSH_KEY: "one\ntwo\n"}}}`
	notes := notesOf(forRun(t, file, nil, compose.Target{Volumes: map[string][]string{"data": {"db"}}}))
	require.Contains(t, notes, "db.PASSWORD without its trailing newline")
	require.NotContains(t, notes, "db.SSH_KEY")
}
