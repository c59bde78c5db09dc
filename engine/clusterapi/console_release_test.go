package clusterapi_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestAConsoleOfAnEarlierReleaseGetsTheStacksOwnSecret(t *testing.T) {
	d := newOwnDesk(t)
	d.release(withExternal("s", "a"))
	d.done(d.put(d.ci, "s/pw", "staging"))
	wantDenied(t, d.tryConsole(d.ci, 0), "the service still has the cluster's value")
	d.release(withExternal("s", "b"))
	console := d.console(t.Context(), 1)
	task := d.View().Version("s/app", console.Version).Task
	require.Equal(t, d.View().CurrentSecret("s", "pw").Digest, task.Secrets[0].Digest)
	require.ErrorContains(t, d.tryConsole(d.ci, 1), noEngine)
}

func TestAConsoleNeedsTheValuesOfItsSecrets(t *testing.T) {
	d := newOwnDesk(t)
	d.release(withExternal("s", "a"))
	d.release(stackOf("s", container("app")))
	d.done(d.remove(t.Context(), "pw"))
	require.ErrorContains(t, d.tryConsole(t.Context(), 1), `secret "pw" was removed`)
}

func TestAConsoleOnlyJoinsANetworkThatIsStillShared(t *testing.T) {
	owner := func(isShared bool) *api.StackSpec {
		s := appOnNetwork("a", &api.NetworkSpec{Name: "net", Shared: isShared})
		s.Name = "prod"
		return s
	}
	d := newOwnDesk(t)
	d.release(owner(true))
	d.release(appOnNetwork("a", &api.NetworkSpec{Name: "prod/net", External: true}))
	d.release(stackOf("s", container("app")))
	d.release(owner(false))
	require.ErrorContains(t, d.tryConsole(t.Context(), 1), `stack "prod" doesn't share it`)

	d.release(owner(true))
	console := d.console(t.Context(), 1)
	require.ErrorContains(t, errorOf(d.run(owner(false), false)), "is used by "+console.Id)
}
