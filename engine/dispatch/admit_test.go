package dispatch

import (
	"crypto/tls"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

// On a simulated clock: a crowd of agents is admitted in part, and delays no one else.
func TestCrowdOfAgents(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	synctest.Test(t, func(t *testing.T) {
		handshake, began := Paced(&tls.Config{}).GetConfigForClient, time.Now()
		var admitted atomic.Int32
		var crowd sync.WaitGroup
		for range 1000 {
			crowd.Go(func() {
				hello := &tls.ClientHelloInfo{SupportedProtos: []string{"h2", api.SessionProtocol}}
				if _, err := handshake(hello); err == nil {
					admitted.Add(1)
				}
			})
		}
		synctest.Wait()
		_, err := handshake(&tls.ClientHelloInfo{SupportedProtos: []string{"h2"}})
		require.NoError(t, err)
		require.Zero(t, time.Since(began))
		crowd.Wait()
		require.InDelta(t, 500, admitted.Load(), 2)
	})
}
