package clusterapi_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/engine/state"
)

// caller adds an operator, and returns the context of its requests.
func (d *desk) caller(name, role string, stacks ...string) context.Context {
	d.Helper()
	o := &api.Operator{Name: name, Role: role, KeyDigest: name, Stacks: stacks}
	_, err := d.world.Propose(&api.Command{Kind: &api.Command_PutOperator{PutOperator: o}})
	require.NoError(d, err)
	return ca.With(d.Context(), ca.Identity{Role: ca.Operator, ID: name, Key: name, Verified: true})
}

func wantDenied(t *testing.T, err error, what ...any) {
	t.Helper()
	require.Equal(t, connect.CodePermissionDenied, connect.CodeOf(err), "%v: %v", what, err)
}

func TestOnlyThoseWhoMayChangeASecretCanRotateOrCompareIt(t *testing.T) {
	d := secretDesk{newDesk(t)}
	d.create("old")
	_, err := d.release("a", &api.SecretSpec{Name: "pw", External: true})
	require.NoError(t, err)
	_, err = d.release("b", &api.SecretSpec{Name: "own", Generate: 8})
	require.NoError(t, err)
	ctx := d.caller("ci", api.RoleDeploy, "a")
	before := d.View().Index()
	for _, r := range []*api.RotateSecretRequest{
		{Name: "pw", Value: []byte("new")},
		{Name: "pw", Value: []byte("new"), Stack: "a"},
		{Name: "pw", Value: []byte("old"), Confirm: true},
		{Name: "b/own", Value: []byte("guess"), Confirm: true},
	} {
		_, err := d.RotateSecret(ctx, connect.NewRequest(r))
		wantDenied(t, err, r)
	}
	start := &api.StartSecretRotationRequest{Name: "pw", Value: []byte("new")}
	_, err = d.StartSecretRotation(ctx, connect.NewRequest(start))
	wantDenied(t, err)
	require.Equal(t, before, d.View().Index())

	owner := d.caller("owner", api.RoleDeploy, "b")
	_, err = d.RotateSecret(owner, connect.NewRequest(&api.RotateSecretRequest{Name: "own"}))
	require.NoError(t, err)
}

func TestAPlanOfAnotherStackDoesNotDependOnSecrets(t *testing.T) {
	d := newDesk(t)
	declare := func(change func(*api.StackSpec, *api.TaskSpec)) {
		app := container("app")
		app.Task.Pull, app.Task.Secrets = api.PullNever, []*api.FileRef{{Name: "pw", ValueOnly: true}}
		app.Task.Env = map[string]string{"PW": api.SecretPlaceholder("pw", false)}
		d.stack = stackOf("b", app)
		d.stack.Secrets = []*api.SecretSpec{{Name: "pw", Source: &api.SecretSource{Env: "PW"}}}
		if change != nil {
			change(d.stack, app.Task)
		}
	}
	bundle := &api.Bundle{Hash: "b"}
	given := func(value string) []*api.GivenSecret { return []*api.GivenSecret{{Name: "pw", Value: []byte(value)}} }
	plan := func(ctx context.Context, guess string, change func(*api.StackSpec, *api.TaskSpec)) (*api.Plan, error) {
		declare(change)
		r, err := d.Plan(ctx, connect.NewRequest(&api.PlanRequest{Bundle: bundle, Secrets: given(guess)}))
		if err != nil {
			return nil, err
		}
		return r.Msg.Plan, nil
	}
	must := func(p *api.Plan, err error) *api.Plan {
		t.Helper()
		require.NoError(t, err)
		return p
	}
	owner := d.caller("owner", api.RoleDeploy, "b")
	viewer, other := d.caller("viewer", api.RoleView), d.caller("other", api.RoleDeploy, "a")
	right := strings.Repeat("x", 100<<10)

	early := must(plan(viewer, right, nil))
	declare(nil)
	d.apply(&api.ApplyRequest{Secrets: given(right), SpecHash: early.SpecHash})
	require.NoError(t, d.world.Advance(time.Minute))
	require.NotContains(t, early.String(), d.View().CurrentSecret("b", "pw").Digest)
	require.Empty(t, must(plan(owner, right, nil)).Changes)
	require.NotEmpty(t, must(plan(owner, "wrong", nil)).Changes)

	hit, miss := must(plan(viewer, right, nil)), must(plan(viewer, "wrong", nil))
	require.True(t, proto.Equal(hit, miss), "%v differs from %v", hit, miss)
	require.Contains(t, strings.Join(hit.Warnings, "\n"), `assumes that secret "pw" is unchanged`)
	_, err := plan(other, right, nil)
	wantDenied(t, err)
	for want, change := range map[string]func(*api.StackSpec, *api.TaskSpec){
		"bytes, too many": func(_ *api.StackSpec, task *api.TaskSpec) { task.Env["PW"] += task.Env["PW"] + right },
		"cannot read pw.age": func(s *api.StackSpec, _ *api.TaskSpec) {
			s.Secrets[0].Source = &api.SecretSource{Encrypted: &api.EncryptedFile{Path: "pw.age", Digest: "0"}}
		},
		"cannot check the passwords": func(s *api.StackSpec, _ *api.TaskSpec) {
			withRoute(s.Services[0], &api.RouteSpec{Host: "b.test", Path: "/", Auth: "pw"})
		},
	} {
		_, err := plan(owner, right, change)
		require.ErrorContains(t, err, want)
		must(plan(viewer, right, change))
	}

	declare(nil) // a release without changes proposes nothing, so that isn't where it can be refused
	_, err = d.Apply(other, connect.NewRequest(&api.ApplyRequest{Bundle: bundle, Secrets: given(right)}))
	wantDenied(t, err)
}

func withRoute(svc *api.ServiceSpec, r *api.RouteSpec) *api.ServiceSpec {
	r.Port, r.Tls = 80, api.TLSInternal
	svc.Task.Pull, svc.Routes = api.PullNever, []*api.RouteSpec{r}
	svc.Ports = []*api.PortSpec{{Target: 80, Protocol: "tcp", Mode: "ingress"}}
	return svc
}

func TestAHostNameBelongsToItsStack(t *testing.T) {
	d := newDesk(t)
	a, b := d.caller("a", api.RoleDeploy, "a"), d.caller("b", api.RoleDeploy, "b")
	run := func(ctx context.Context, stack, host, path string) error {
		d.stack = stackOf(stack, withRoute(container("web"), &api.RouteSpec{Host: host, Path: path}))
		if _, err := d.Apply(ctx, connect.NewRequest(&api.ApplyRequest{Bundle: &api.Bundle{Hash: stack}})); err != nil {
			return err
		}
		return d.world.Advance(time.Hour)
	}
	set := func(ctx context.Context, stack, action string) error {
		_, err := d.SetStack(ctx, connect.NewRequest(&api.SetStackRequest{Name: stack, Action: action}))
		return err
	}
	require.NoError(t, run(a, "a", "one.test", "/login"))
	require.NoError(t, run(a, "a", "two.test", "/"))
	require.NoError(t, run(b, "b", "one.test", "/"))
	_, err := d.RollbackStack(a, connect.NewRequest(&api.RollbackStackRequest{Stack: "a", Release: 1}))
	wantDenied(t, err, "rollback")

	require.NoError(t, set(b, "b", api.StackStop))
	wantDenied(t, run(a, "a", "one.test", "/"), "the name of a stopped stack")
	_, err = d.Plan(a, connect.NewRequest(&api.PlanRequest{Bundle: &api.Bundle{Hash: "a"}}))
	require.ErrorContains(t, err, `one.test belongs to stack "b"`)
	require.NoError(t, set(b, "b", api.StackStart))
	require.NoError(t, set(b, "b", api.StackStop))
	require.NoError(t, run(t.Context(), "c", "one.test", "/"))
	wantDenied(t, set(b, "b", api.StackStart), "a route that an admin has given away")
	require.ErrorContains(t, set(b, "b", api.StackStart), "ask an operator", "it may not use take_over")
}

// heldStore holds the release of stack b back until release is closed.
type heldStore struct {
	*desk
	entered, release chan struct{}
}

func (h heldStore) Propose(ctx context.Context, c *api.Command) (state.Result, error) {
	if c.GetPutRelease().GetRelease().GetStack() == "b" {
		close(h.entered)
		<-h.release
	}
	return h.desk.Propose(ctx, c)
}

func TestOnlyOneOfTwoConcurrentReleasesGetsAHostName(t *testing.T) {
	d := newDesk(t)
	a, b := d.caller("a", api.RoleDeploy, "a"), d.caller("b", api.RoleDeploy, "b")
	held := heldStore{d, make(chan struct{}), make(chan struct{})}
	d.Store, d.Evaluator = held, bundles{
		"a": stackOf("a", withRoute(container("web"), &api.RouteSpec{Host: "one.test", Path: "/login"})),
		"b": stackOf("b", withRoute(container("web"), &api.RouteSpec{Host: "one.test", Path: "/"})),
	}
	run := func(ctx context.Context, stack string) <-chan error {
		done := make(chan error, 1)
		go func() {
			_, err := d.Apply(ctx, connect.NewRequest(&api.ApplyRequest{Bundle: &api.Bundle{Hash: stack}, Force: true}))
			done <- err
		}()
		return done
	}
	first := run(b, "b")
	<-held.entered
	second := run(a, "a")
	select {
	case err := <-second:
		t.Fatalf("the second release didn't wait for the first: %v", err)
	case <-time.After(50 * time.Millisecond):
	}
	close(held.release)
	require.NoError(t, <-first)
	wantDenied(t, <-second)
}
