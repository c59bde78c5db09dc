package clusterapi_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/spec"
)

// declareConfig makes the next playbook a stack "a" with the secret "pw" and one config.
func (d *desk) declareConfig(mode uint32, content string) {
	digest := fmt.Sprintf("%x", sha256.Sum256([]byte(content)))
	app := container("app")
	app.Task.Pull, app.Task.Configs = api.PullNever, []*api.FileRef{{Name: "c", Path: "/c", Mode: mode, Digest: digest}}
	d.stack = stackOf("a", app)
	d.stack.Configs = []*api.ConfigSpec{{Name: "c", Content: []byte(content), Digest: digest}}
	d.stack.Secrets = []*api.SecretSpec{{Name: "pw", Source: &api.SecretSource{Env: "PW"}}}
}

func password(value string) []*api.GivenSecret {
	return []*api.GivenSecret{{Name: "pw", Value: []byte(value)}}
}

// text returns a response, or the error, as text.
func text[T any](r *connect.Response[T], err error) string {
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(r.Msg)
}

func TestNoPlanShowsAConfigWithASecret(t *testing.T) {
	d := newDesk(t)
	d.declareConfig(0o444, "marked hunter2")
	d.apply(&api.ApplyRequest{Secrets: password("hunter2")})
	d.declareConfig(0o444, "marked")
	plan := text(d.Plan(t.Context(), connect.NewRequest(&api.PlanRequest{Bundle: &api.Bundle{Hash: "next"}})))
	require.Contains(t, plan, spec.Withheld)
	require.NotContains(t, plan, "hunter2")
}

func TestAViewersPlanFindsNoSecretInAConfig(t *testing.T) {
	d := newDesk(t)
	d.declareConfig(0o444, "ordinary")
	d.apply(&api.ApplyRequest{Secrets: password("hunter2")})
	plan := func(ctx context.Context) string {
		d.declareConfig(0o444, "is it hunter2?")
		return text(d.Plan(ctx, connect.NewRequest(&api.PlanRequest{Bundle: &api.Bundle{Hash: "next"}})))
	}
	require.NotContains(t, plan(d.caller("viewer", api.RoleView)), spec.Withheld)
	require.NotContains(t, plan(t.Context()), "hunter2")
}
