package ca_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/security/ca"
)

func TestExpiredEngines(t *testing.T) {
	a := authority(t)
	wallet := func(role ca.Role, id string, life time.Duration, engines ...string) *ca.Wallet {
		w, err := a.Wallet(ca.Subject{Role: role, ID: id, Life: life})
		require.NoError(t, err)
		c := w.Credentials()
		c.Engines = engines
		require.NoError(t, w.Set(c))
		return w
	}
	expired := wallet(ca.Engine, "e1", -20*time.Minute)
	for name, c := range map[string]struct {
		judge   *ca.Wallet
		accepts bool
	}{
		"itself":                           {expired, true},
		"an engine that knows it":          {wallet(ca.Engine, "e2", time.Hour, "e1"), true},
		"a worker that knows it":           {wallet(ca.Agent, "w", -time.Minute, "e1"), true},
		"an operator who knows it":         {wallet(ca.Operator, "o", time.Hour, "e1"), true},
		"an engine from before it joined":  {wallet(ca.Engine, "e2", -30*time.Minute, "e2"), true},
		"an engine from after its removal": {wallet(ca.Engine, "e2", -10*time.Minute, "e2"), false},
		"a worker that doesn't know it":    {wallet(ca.Agent, "w", -30*time.Minute, "e2"), false},
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := meet(t, expired, c.judge.Client(ca.ProtoHTTP)); c.accepts {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, "this machine's clock shows")
			}
			state, err := handshake(t, issue(t, a, ca.Engine, "e3").Server(), expired.Client(ca.ProtoHTTP))
			require.NoError(t, err)
			require.Equal(t, c.accepts, c.judge.Identify(&state).Verified)
		})
	}
	stranger := issue(t, authority(t), ca.Engine, "e1")
	_, err := meet(t, stranger, wallet(ca.Agent, "w", time.Hour, "e1").Client(ca.ProtoHTTP))
	require.ErrorContains(t, err, "another cluster")
}

// The clock of a synctest bubble shows the year 2000.
func TestCertificatesFromTheFuture(t *testing.T) {
	a := authority(t)
	for role, isAccepted := range map[ca.Role]bool{ca.Engine: true, ca.Agent: true, ca.Operator: false} {
		server, client, now := issue(t, a, ca.Engine, "e1"), issue(t, a, role, "x"), time.Now()
		state, err := handshake(t, server.Server(), client.Client(ca.ProtoHTTP))
		require.NoError(t, err)
		require.False(t, ca.IsDue(client.Leaf(), 0.5, time.Now()))
		require.True(t, ca.IsDue(client.Leaf(), 0.5, time.Now().Add(ca.Life/2)))
		synctest.Test(t, func(t *testing.T) {
			require.Equal(t, isAccepted, server.Identify(&state).Verified, role)
			require.True(t, ca.IsDue(client.Leaf(), 0.5, time.Now()))
			server.SetLeaderTime(now)
			require.True(t, server.Identify(&state).Verified, role)
		})
	}
}

func TestRelayWithAClockThatIsAhead(t *testing.T) {
	a := authority(t)
	node := issue(t, a, ca.Agent, "n1")
	node.SetLeaderTime(time.Now().AddDate(1, 0, 0))
	for life, want := range map[time.Duration]string{time.Hour: "n2", -30 * time.Minute: ""} {
		peer, err := a.Wallet(ca.Subject{Role: ca.Agent, ID: "n2", Life: life})
		require.NoError(t, err)
		state, err := handshake(t, node.PeerServer(), peer.PeerClient("n1"))
		require.NoError(t, err)
		require.Equal(t, want, node.Peer(&state))
	}
}
