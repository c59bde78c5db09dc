package clusterapi_test

import (
	"context"
	"net/url"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/security/outbound"
	"orch/engine/state"
)

// ownDesk is a desk whose cluster has the secret "pw" with the value "production".
type ownDesk struct{ confinedDesk }

func newOwnDesk(t *testing.T) ownDesk {
	d := ownDesk{newConfinedDesk(t)}
	d.world.Expires, d.Store = true, simulatedClock{d.desk}
	d.allow(&api.Allowance{})
	require.NoError(t, d.put(t.Context(), "pw", "production"))
	return d
}

// simulatedClock is a store whose commands have the time of the simulation, and so the right deadlines.
type simulatedClock struct{ *desk }

func (s simulatedClock) Propose(ctx context.Context, c *api.Command) (state.Result, error) {
	c.Time = nil
	return s.desk.Propose(ctx, c)
}

// withExternal returns a stack whose service has the external secret "pw".
func withExternal(stack, command string) *api.StackSpec {
	s := withSecret(command, 0)
	s.Name, s.Secrets = stack, []*api.SecretSpec{{Name: "pw", External: true}}
	return s
}

func (d ownDesk) put(ctx context.Context, name, value string) error {
	r := &api.PutSecretRequest{Name: name, Value: []byte(value), Replace: true}
	return errorOf(d.PutSecret(ctx, connect.NewRequest(r)))
}

func (d ownDesk) remove(ctx context.Context, name string) error {
	return errorOf(d.RemoveSecret(ctx, connect.NewRequest(&api.RemoveSecretRequest{Name: name})))
}

func (d ownDesk) rotate(ctx context.Context, name, value string) error {
	return errorOf(d.RotateSecret(ctx, connect.NewRequest(&api.RotateSecretRequest{Name: name, Value: []byte(value)})))
}

func (d ownDesk) rollBack(release uint64) error {
	r := &api.RollbackStackRequest{Stack: "s", Release: release}
	return errorOf(d.RollbackStack(d.Context(), connect.NewRequest(r)))
}

// done requires that a request has succeeded, and lets the cluster carry it out.
func (d ownDesk) done(err error) {
	d.Helper()
	require.NoError(d, err)
	require.NoError(d, d.world.Advance(time.Minute))
}

func (d ownDesk) removeStack() {
	d.done(errorOf(d.SetStack(d.ci, connect.NewRequest(&api.SetStackRequest{Name: "s", Action: api.StackRemove}))))
	require.Nil(d, d.View().Stack("s"))
}

// release deploys a stack as an admin, and returns the warnings.
func (d ownDesk) release(s *api.StackSpec) string {
	d.Helper()
	r, err := d.run(s, false)
	d.done(err)
	return strings.Join(r.Warnings, "\n")
}

// value returns the secret that the service of a stack has.
func (d ownDesk) value(stack string) string {
	for _, s := range d.View().Secrets() {
		if s.Digest == (secretDesk{d.desk}).uses(stack) {
			text, err := d.Key.Open(state.SecretID(s.Stack, s.Name), s.Sealed)
			require.NoError(d, err)
			return string(text)
		}
	}
	return ""
}

func TestOwnSecretNeverFallsBack(t *testing.T) {
	d, ctx := newOwnDesk(t), t.Context()
	d.release(withExternal("prod", "a"))
	d.release(withExternal("s", "a"))
	d.done(d.put(ctx, "s/pw", "staging"))
	d.done(d.rotate(ctx, "pw", "second"))
	require.Equal(t, "production", d.value("s"), "until its next release")
	require.Contains(t, d.release(withExternal("s", "b")), "from the cluster's value to its own")
	require.Equal(t, "staging", d.value("s"))
	require.Empty(t, d.release(withExternal("s", "b")))

	d.done(d.rollBack(1))
	d.done(d.rotate(ctx, "pw", "third"))
	require.Equal(t, "staging", d.value("s"))
	require.Equal(t, "third", d.value("prod"))
	require.ErrorContains(t, d.remove(ctx, "s/pw"), "in use")

	d.done(d.rotate(ctx, "s/pw", "rotated"))
	d.removeStack()
	d.release(stackOf("s", container("other")))
	d.release(withExternal("s", "a"))
	require.Equal(t, "rotated", d.value("s"))

	d.release(stackOf("s", container("other")))
	d.done(d.remove(ctx, "s/pw"))
	require.ErrorContains(t, d.rollBack(2), "`orch secret create s/pw FILE`")
	d.release(withExternal("s", "a"))
}

func TestOwnSecretOfATeam(t *testing.T) {
	d := newOwnDesk(t)
	enter := func() error {
		return errorOf(d.OpenTunnel(d.ci, connect.NewRequest(&api.OpenTunnelRequest{Target: "s/app"})))
	}
	d.release(withExternal("s", "a"))
	d.done(d.put(t.Context(), "prod/pw", "theirs"))
	for _, name := range []string{"pw", "prod/pw"} {
		wantDenied(t, d.put(d.ci, name, "x"), name)
		wantDenied(t, d.rotate(d.ci, name, "x"), name)
		wantDenied(t, d.remove(d.ci, name), name)
	}
	d.done(d.put(d.ci, "s/pw", "mistake"))
	d.done(d.remove(d.ci, "s/pw"))
	wantDenied(t, d.deploy(withExternal("s", "b")))
	d.done(d.put(d.ci, "s/pw", "staging"))
	wantDenied(t, enter(), "the task still has the cluster's value")
	d.done(errorOf(d.FindImages(d.ci, connect.NewRequest(&api.FindImagesRequest{Spec: withExternal("s", "b")}))))
	d.done(d.deploy(withExternal("s", "b")))
	require.ErrorContains(t, enter(), "there is no engine")
	d.done(d.rotate(d.ci, "s/pw", "rotated"))
	require.Equal(t, "rotated", d.value("s"))
	require.ErrorContains(t, d.deploy(withExternal("s2", "a")), "`orch secret create s2/pw FILE`")
	d.done(d.remove(t.Context(), "pw"))

	privileged := withExternal("s", "c")
	privileged.Services[0].Task.Privileged = true
	d.release(privileged)
	wantDenied(t, d.put(d.ci, "s/pw", "x"), "as a rotation is")
	force := connect.NewRequest(&api.RemoveSecretRequest{Name: "s/pw", Force: true})
	wantDenied(t, errorOf(d.RemoveSecret(d.ci, force)), "the stack would get another value")
}

func TestOwnSecretThatIsRemovedWhileInUse(t *testing.T) {
	d := newOwnDesk(t)
	d.release(withExternal("s", "a"))
	d.done(d.put(d.ci, "s/pw", "staging"))
	d.release(withExternal("s", "b"))
	d.done(errorOf(d.RemoveSecret(d.ci, connect.NewRequest(&api.RemoveSecretRequest{Name: "s/pw", Force: true}))))
	d.done(errorOf(d.scale(d.ci, &api.ScaleServiceRequest{Service: "s/app", Replicas: 2})))
	d.done(d.rollBack(1))
	d.done(d.rotate(t.Context(), "pw", "second"))
	require.Equal(t, "staging", d.value("s"))
	wantDenied(t, d.deploy(withExternal("s", "b")))
	d.release(withExternal("s", "b"))
	require.Equal(t, "second", d.value("s"))
	d.removeStack()
	require.Empty(t, d.View().SecretValues("s", "pw"))
}

func TestOwnSecretOfAWebhookNeedsItsGrant(t *testing.T) {
	d, s, address := newOwnDesk(t), withExternal("s", "a"), &url.URL{Scheme: "https", Host: "chat.test"}
	s.Notify = []*api.NotifySpec{{Name: "pw"}}
	d.done(d.put(t.Context(), "s/pw", address.String()))
	d.release(s)
	hook := d.View().Webhook("s/pw")
	listed, err := d.ListSecrets(t.Context(), connect.NewRequest(&api.ListSecretsRequest{}))
	require.NoError(t, err)
	require.Empty(t, listed.Msg.Secrets[0].Webhooks, "the cluster's value")
	require.Equal(t, []string{"s/pw"}, listed.Msg.Secrets[1].Webhooks)
	require.Equal(t, "s/pw", hook.Secret)
	require.NoError(t, outbound.Webhook(d.View(), d.Key, hook, address))
	d.done(d.put(d.ci, "s/pw", address.String()+"/team"))
	require.ErrorContains(t, outbound.Webhook(d.View(), d.Key, hook, address), "url:https://chat.test")
}

func TestOwnSecretOfAPreview(t *testing.T) {
	d := newOwnDesk(t)
	preview := func() *api.StackSpec {
		s := withExternal("s", "a")
		s.Ttl = durationpb.New(time.Hour)
		return s
	}
	d.done(d.put(t.Context(), "s/pw", "preview"))
	for range 3 {
		d.release(preview())
		require.Equal(t, "preview", d.value("s"))
		d.removeStack()
		d.done(d.world.Advance(20 * 24 * time.Hour))
	}
	d.allow(&api.Allowance{Ttl: durationpb.New(time.Hour)})
	d.done(d.put(d.ci, "s2/pw", "never deployed"))
	d.done(d.world.Advance(31 * 24 * time.Hour))
	require.Len(t, d.View().Secrets(), 1)
	require.Contains(t, d.release(preview()), "gets the cluster's value")
}

func TestOwnSecretIsNotAGeneratedOne(t *testing.T) {
	d := newOwnDesk(t)
	d.release(withSecret("a", 0))
	require.ErrorContains(t, d.put(t.Context(), "s/pw", "x"), "was generated")
	d.release(withExternal("s", "a"))
	require.Equal(t, "production", d.value("s"))
	create := &api.PutSecretRequest{Name: "s/pw", Value: []byte("x")}
	require.ErrorContains(t, errorOf(d.PutSecret(t.Context(), connect.NewRequest(create))), "--replace")
	d.done(d.put(t.Context(), "s/pw", "x"))
}

func TestOwnSecretIsNotAnEarlierOneWithASlash(t *testing.T) {
	d, ctx := newOwnDesk(t), t.Context()
	earlier := &api.SecretValue{Name: "s/pw", Digest: "d", Sealed: []byte("x")}
	d.commit(&api.Command{Kind: &api.Command_PutSecret{PutSecret: earlier}})
	d.done(d.put(ctx, "s/pw", "replaced"))
	wantDenied(t, d.put(d.ci, "s/pw", "x"))
	require.Contains(t, d.release(withExternal("s", "a")), "`orch secret rm s/pw && orch secret create s/pw FILE`")
	require.Equal(t, "production", d.value("s"))
	d.done(d.remove(ctx, "s/pw"))
	d.done(d.put(ctx, "s/pw", "staging"))
	d.release(withExternal("s", "a"))
	require.Equal(t, "staging", d.value("s"))
}
