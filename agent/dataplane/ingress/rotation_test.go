package ingress

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

// backendWith returns a backend of the service s/web. If it has fresh targets, they get 20% of the traffic.
func backendWith(p *Publisher, old, fresh int) *backend {
	r := &api.Route{Service: "s/web", Steered: fresh > 0, NewPercent: 20}
	for i := range old + fresh {
		r.Targets = append(r.Targets, &api.Target{TaskId: fmt.Sprint(i), Version: "v", Fresh: i >= old})
	}
	b := p.newBackend(r)
	b.set(r)
	return b
}

func TestARepeatingClientSendsEachURLToEachTask(t *testing.T) {
	for fresh, want := range map[int]map[string]int{
		0: {"0": 3000, "1": 3000, "2": 3000},
		3: {"0": 2400, "1": 2400, "2": 2400, "3": 600, "4": 600, "5": 600},
	} {
		b := backendWith(&Publisher{}, 3, fresh)
		const urls = 15
		byTask := map[string]int{}
		pairs := map[string]bool{}
		for i := range 9000 {
			target := b.pick(&retryState{})
			b.release(target)
			byTask[target.TaskId]++
			pairs[fmt.Sprint(i%urls, " ", target.TaskId)] = true
		}
		require.Equal(t, want, byTask)
		require.Len(t, pairs, urls*len(want))
	}
}

func TestHeldAndTranslatedRequestsKeepTheShares(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := backendWith(&Publisher{}, 1, 1)
		byTask := map[string]int{}
		for range 1000 {
			listensAt := time.Now().Add(time.Second)
			target, err := b.forward(t.Context(), fakeAttempt(func(target *api.Target) (int, error) {
				switch {
				case time.Now().Before(listensAt):
					return 0, unreachable(target, context.DeadlineExceeded)
				case !target.Fresh:
					return 0, errOnlyHTTP1
				}
				return 200, nil
			}), &account{})
			if err != nil {
				target = b.pick(&retryState{}) // as the translator does
			}
			b.release(target)
			byTask[target.TaskId]++
		}
		require.Equal(t, map[string]int{"0": 800, "1": 200}, byTask)
	})
}
