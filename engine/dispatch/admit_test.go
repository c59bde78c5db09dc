package dispatch

import (
	"crypto/tls"
	"fmt"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

// On a simulated clock: a crowd of agents is admitted for as long as they wait, and delays no one else.
func TestCrowdOfAgents(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	for _, c := range []struct {
		name, protocol string
		want           int
	}{
		{"agents that name no patience", "h2", 1010},
		{"a small cluster", api.PatienceProtocol(api.PatienceFor(time.Second)), 1010},
		{"the largest cluster", api.PatienceProtocol(api.PatienceFor(api.LongestHeartbeat)), 7010},
		{"an excessive patience", api.PatienceProtocol(time.Hour), 7010},
		{"a negative patience", api.PatienceProtocol(-time.Hour), 1010},
	} {
		synctest.Test(t, func(t *testing.T) {
			handshake, began := Paced(&tls.Config{}).GetConfigForClient, time.Now()
			var admitted atomic.Int32
			var crowd sync.WaitGroup
			for range 7500 {
				crowd.Go(func() {
					conn := &deadlineConn{}
					protocols := []string{api.SessionProtocol, c.protocol}
					hello := &tls.ClientHelloInfo{Conn: conn, SupportedProtos: protocols}
					if _, err := handshake(hello); err == nil && time.Until(conn.deadline) == handshakeTimeout {
						admitted.Add(1)
					}
				})
			}
			synctest.Wait()
			_, err := handshake(&tls.ClientHelloInfo{SupportedProtos: []string{"h2"}})
			require.NoError(t, err)
			require.Zero(t, time.Since(began))
			crowd.Wait()
			require.InDelta(t, c.want, admitted.Load(), 2, c.name)
		})
	}
}

// deadlineConn is a connection that only records its deadline.
type deadlineConn struct {
	net.Conn
	deadline time.Time
}

func (c *deadlineConn) SetDeadline(t time.Time) error {
	c.deadline = t
	return nil
}

// On a simulated clock: sessions wait for a leader only in large clusters, and only until there is one.
func TestSessionsAwaitALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFed(t)
		d := &Dispatcher{Store: readOnly{of: w.State}}
		waited := func(election time.Duration) time.Duration {
			began := time.Now()
			d.AwaitLeader(t.Context(), func() bool { return time.Since(began) >= election })
			return time.Since(began)
		}
		require.Zero(t, waited(time.Hour))
		for i := range 1200 {
			node := &api.Node{Id: fmt.Sprint(i), Name: fmt.Sprint("n", i), Role: "agent"}
			_, err := w.Propose(&api.Command{Kind: &api.Command_PutNode{PutNode: node}})
			require.NoError(t, err)
		}
		require.Zero(t, waited(0))
		require.Equal(t, 3*pollInterval, waited(3*pollInterval))
		require.Equal(t, leaderTimeout, waited(time.Hour))
	})
}
