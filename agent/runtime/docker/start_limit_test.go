package docker

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"orch/internal/wake"
)

func TestStartsTakeTurns(t *testing.T) {
	for name, c := range map[string]struct{ each, third time.Duration }{
		"the third waits for one to end": {time.Second, time.Second},
		"but not for those that hang":    {time.Hour, longestTurn},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				two, began := make(turns, 2), time.Now()
				var others sync.WaitGroup
				for range 2 {
					others.Go(func() {
						_ = two.take(t.Context(), func() error { wake.Sleep(t.Context(), c.each); return nil })
					})
				}
				synctest.Wait()
				ended, cancel := context.WithCancel(t.Context())
				cancel()
				require.ErrorIs(t, two.take(ended, func() error { return nil }), context.Canceled)
				require.NoError(t, two.take(t.Context(), func() error { return nil }))
				require.Equal(t, c.third, time.Since(began))
				others.Wait()
				require.Empty(t, two)
			})
		})
	}
}
