package clusterapi_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/engine/state"
)

// secretDesk is a desk whose stacks have a service that uses the secret "pw".
type secretDesk struct{ *desk }

// release applies a stack with a service "app", whose env has the secret.
func (d secretDesk) release(stack string, secret *api.SecretSpec) (*api.ApplyResponse, error) {
	d.stack = &api.StackSpec{Name: stack, Secrets: []*api.SecretSpec{secret}, Services: []*api.ServiceSpec{{
		Name: "app", Mode: "replicated", Replicas: 1,
		Update: &api.RolloutPolicy{Monitor: durationpb.New(5 * time.Second)},
		Task: &api.TaskSpec{
			Runtime: "docker", Image: "app:1", Env: map[string]string{"PW": api.SecretPlaceholder(secret.Name, false)},
			Secrets: []*api.FileRef{{Name: secret.Name, ValueOnly: true}},
		},
	}}}
	r, err := d.Apply(d.Context(), connect.NewRequest(&api.ApplyRequest{Bundle: &api.Bundle{Hash: stack}}))
	if err != nil {
		return nil, err
	}
	return r.Msg, d.world.Advance(time.Minute)
}

func (d secretDesk) create(value string) {
	d.Helper()
	request := &api.PutSecretRequest{Name: "pw", Value: []byte(value)}
	if _, err := d.PutSecret(d.Context(), connect.NewRequest(request)); err != nil {
		d.Fatal(err)
	}
}

func (d secretDesk) rotate(ask *api.RotateSecretRequest) *api.RotateSecretResponse {
	d.Helper()
	r, err := d.RotateSecret(d.Context(), connect.NewRequest(ask))
	if err != nil {
		d.Fatal(err)
	}
	return r.Msg
}

// uses returns the digest of the secret that a stack's service has.
func (d secretDesk) uses(stack string) string {
	return d.View().Service(stack + "/app").Spec.Task.Secrets[0].Digest
}

func TestRotateSecret(t *testing.T) {
	d := secretDesk{newDesk(t)}
	d.create("old")
	old := d.View().CurrentSecret("", "pw").Digest
	for _, stack := range []string{"a", "b"} {
		_, err := d.release(stack, &api.SecretSpec{Name: "pw", External: true})
		require.NoError(t, err)
	}

	plan := d.rotate(&api.RotateSecretRequest{Name: "pw", Value: []byte("new"), Confirm: true})
	if len(plan.Releases) != 2 || plan.Releases[0].Changes[0].Effect != api.EffectRollout || plan.Replaced != old {
		t.Errorf("the plan is %v", plan)
	}
	if now := d.View().CurrentSecret("", "pw").Digest; now != old {
		t.Error("the plan changed the secret")
	}

	r := d.rotate(&api.RotateSecretRequest{Name: "pw", Value: []byte("new"), Stack: "a"})
	if err := d.world.Advance(time.Minute); err != nil {
		t.Fatal(err)
	}
	if d.uses("a") != r.Digest || d.uses("b") != old || !r.Releases[0].Changed {
		t.Errorf("only stack a should have the new value: %v", r)
	}
	r = d.rotate(&api.RotateSecretRequest{Name: "pw", Value: []byte("new")})
	if r.Replaced != r.Digest || r.Releases[0].Changed || !r.Releases[1].Changed {
		t.Errorf("the same value again should only change stack b: %v", r)
	}
	if err := d.world.Advance(time.Minute); err != nil {
		t.Fatal(err)
	}
	r = d.rotate(&api.RotateSecretRequest{Name: "pw", Digest: old})
	if r.Digest != old || d.View().CurrentSecret("", "pw").Digest != old {
		t.Errorf("it didn't return to the kept value: %v", r)
	}
}

func TestStartSecretRotation(t *testing.T) {
	d := secretDesk{newDesk(t)}
	d.create("old")
	for _, stack := range []string{"a", "b"} {
		_, err := d.release(stack, &api.SecretSpec{Name: "pw", External: true})
		require.NoError(t, err)
	}
	commit := func(c *api.Command) {
		_, err := d.world.Propose(c)
		require.NoError(t, err)
	}
	start := func(by, name, value string) (*api.SecretRotation, error) {
		ctx := ca.With(t.Context(), ca.Identity{Role: ca.Operator, ID: by, Address: "192.0.2.1"})
		request := &api.StartSecretRotationRequest{Name: name, Value: []byte(value)}
		r, err := d.StartSecretRotation(ctx, connect.NewRequest(request))
		if err != nil {
			return nil, err
		}
		return r.Msg.Rotation, nil
	}
	commit(&api.Command{Kind: &api.Command_PutOperator{PutOperator: &api.Operator{
		Name: "ci", Role: api.RoleDeploy, KeyDigest: "key", Stacks: []string{"a"},
	}}})

	d.caller("ann", api.RoleDeploy)
	d.caller("bob", api.RoleDeploy)

	for want, r := range map[string]struct{ by, name, value string }{
		`may only change the stacks a, not what`: {"ci", "pw", "new"},
		`there is no secret "pv"; did you mean`:  {"ann", "pv", "new"},
		`the new value of secret "pw" is empty`:  {"ann", "pw", ""},
		`secret "pw" is binary`:                  {"ann", "pw", "a\x00"},
	} {
		_, err := start(r.by, r.name, r.value)
		require.ErrorContains(t, err, want)
	}
	require.Nil(t, d.View().SecretRotation("pw"))

	for _, by := range []string{"ann", "bob"} { // the same value again starts no second one
		r, err := start(by, "pw", "new")
		require.NoError(t, err)
		require.Equal(t, []any{uint64(1), "ann", ""}, []any{r.Number, r.By, r.From})
	}
	_, err := start("ci", "pw", "new")
	require.Equal(t, connect.CodePermissionDenied, connect.CodeOf(err))

	d.world.State = state.New()
	commit(&api.Command{Kind: &api.Command_PutCluster{PutCluster: &api.Cluster{Id: "c", Version: 10}}})
	_, err = start("ann", "pw", "new")
	require.Equal(t, connect.CodeUnimplemented, connect.CodeOf(err), "as an older engine responds")
}

// If its release is rolled back, the earlier value is current again.
func TestRotationThatFails(t *testing.T) {
	d := secretDesk{newDesk(t)}
	if _, err := d.release("a", &api.SecretSpec{Name: "pw", Generate: 12}); err != nil {
		t.Fatal(err)
	}
	old := d.uses("a")
	r := d.rotate(&api.RotateSecretRequest{Name: "a/pw"}) // another random value
	if r.Digest == old || d.View().CurrentSecret("a", "pw").Digest != r.Digest {
		t.Fatalf("rotated from %s: %v", old, r)
	}
	if !d.world.EndTask("a/app.1#2", "wrong password") {
		t.Fatal("a/app.1#2 isn't running")
	}
	if err := d.world.Advance(time.Minute); err != nil {
		t.Fatal(err)
	}
	if o := d.View().Release("a", 2).Outcome; o != api.OutcomeRolledBack || d.uses("a") != old ||
		d.View().CurrentSecret("a", "pw").Digest != old {
		t.Errorf("release 2 ended as %s; the secrets are %v", o, d.View().Secrets())
	}
	list, err := d.ListSecrets(t.Context(), connect.NewRequest(&api.ListSecretsRequest{}))
	if err != nil {
		t.Fatal(err)
	}
	all := list.Msg.Secrets
	if len(all) != 2 || !all[0].Current || !slices.Equal(all[0].Services, []string{"a/app"}) ||
		all[1].Services != nil || all[0].Sealed != nil {
		t.Errorf("the list is %v", all)
	}
}

func TestRotateSecretRefusals(t *testing.T) {
	d := secretDesk{newDesk(t)}
	d.create("old")
	for _, stack := range []string{"a", "b"} {
		if _, err := d.release(stack, &api.SecretSpec{Name: "own", Generate: 8}); err != nil {
			t.Fatal(err)
		}
	}
	long := []byte(strings.Repeat("x", 200_000))
	for want, ask := range map[string]*api.RotateSecretRequest{
		`there is no secret "pv"; did you mean "pw"?`:       {Name: "pv"},
		`there is no secret "a/pw"`:                         {Name: "a/pw"},
		"name one of a/own, b/own":                          {Name: "own"},
		"was not generated: give the new one with --from":   {Name: "pw"},
		`stack "a" doesn't use secret "pw"`:                 {Name: "pw", Stack: "a", Value: []byte("x")},
		`has no value "0" any more`:                         {Name: "pw", Digest: "0"},
		"has 600000 bytes; at most 512000 are allowed":      {Name: "pw", Value: make([]byte, 600_000)},
		`secret "own" is binary for the environment variab`: {Name: "a/own", Value: []byte("a\x00b")},
		`secret "own" has 200000 bytes, too many for the `:  {Name: "a/own", Value: long},
	} {
		_, err := d.RotateSecret(t.Context(), connect.NewRequest(ask))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// A secret that only a route uses, such as a certificate, replaces no tasks.
func TestRotateSecretOfARoute(t *testing.T) {
	d := secretDesk{newDesk(t)}
	const hash = ":{SHA}qUqP5cyxm6YcTAhz05Hph5gvu9M="
	d.create("old" + hash)
	d.stack = &api.StackSpec{Name: "a", Secrets: []*api.SecretSpec{{Name: "pw", External: true}}}
	d.stack.Services = []*api.ServiceSpec{{
		Name: "app", Mode: "replicated", Replicas: 1, Update: &api.RolloutPolicy{},
		Task:   &api.TaskSpec{Runtime: "docker", Image: "app:1"},
		Ports:  []*api.PortSpec{{Target: 80, Protocol: "tcp"}},
		Routes: []*api.RouteSpec{{Host: "a.test", Path: "/", Port: 80, Tls: api.TLSOff, Auth: "pw"}},
	}}
	d.apply(&api.ApplyRequest{})
	if err := d.world.Advance(time.Minute); err != nil {
		t.Fatal(err)
	}
	r := d.rotate(&api.RotateSecretRequest{Name: "pw", Value: []byte("new" + hash)})
	if len(r.Releases) != 1 || r.Releases[0].Changes[0].Effect != api.EffectInPlace {
		t.Errorf("the release is %v", r)
	}
	if got := d.View().Service("a/app").Spec.Routes[0].Digests["pw"]; got != r.Digest {
		t.Errorf("the route has %q, want %q", got, r.Digest)
	}
	if got := d.View().SecretUsers()[r.Digest]; !slices.Equal(got, []string{"a/app"}) {
		t.Errorf("the new value is used by %q", got)
	}
}

func TestListSecretsOfUnfinishedReleases(t *testing.T) {
	d := secretDesk{newDesk(t)}
	d.create("value")
	deploy := func(image string, secrets ...*api.FileRef) {
		d.declare("missing", image)
		svc := d.stack.Services[0]
		svc.Update = &api.RolloutPolicy{Monitor: durationpb.New(time.Minute), Supersede: api.SupersedeQueue}
		svc.Update.Order = api.OrderStopFirst
		svc.Task.Secrets = secrets
		for _, s := range secrets {
			svc.Task.Env = map[string]string{"PW": api.SecretPlaceholder(s.Name, false)}
			d.stack.Secrets = append(d.stack.Secrets, &api.SecretSpec{Name: s.Name, External: true})
		}
		d.apply(&api.ApplyRequest{})
	}
	usersAfter := func(wait time.Duration) []string {
		require.NoError(t, d.world.Advance(wait))
		list, err := d.ListSecrets(t.Context(), connect.NewRequest(&api.ListSecretsRequest{}))
		require.NoError(t, err)
		return list.Msg.Secrets[0].Services
	}
	deploy("app:1")
	require.Empty(t, usersAfter(5*time.Minute))
	deploy("app:2")
	require.Empty(t, usersAfter(time.Second))
	deploy("app:3", &api.FileRef{Name: "pw", ValueOnly: true})
	require.Equal(t, []string{"s/app"}, usersAfter(time.Second), "queued")
	require.Equal(t, []string{"s/app"}, usersAfter(90*time.Second), "rolling out")
	require.Equal(t, []string{"s/app"}, usersAfter(5*time.Minute), "running")
	deploy("app:4")
	require.Equal(t, []string{"s/app"}, usersAfter(40*time.Second), "a rollback would need it")
	require.Empty(t, usersAfter(5*time.Minute))
}
