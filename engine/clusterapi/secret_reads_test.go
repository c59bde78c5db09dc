package clusterapi_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/state"
)

// withoutLoops is a store that only applies commands, so that all reads are those of a request.
type withoutLoops struct {
	*desk
	state *state.State
}

func (s withoutLoops) View() state.View { return s.state.View() }

func (s withoutLoops) Propose(_ context.Context, c *api.Command) (state.Result, error) {
	c.Version = state.CommandSet
	r := s.state.Apply(s.View().Index()+1, c)
	return r, r.Err
}

// Setting a secret takes the same work, however many services and tasks there are.
func TestReadsOfPutSecret(t *testing.T) {
	reads := func(services int, replicas int32) map[string]int64 {
		d := newOwnDesk(t)
		big := withExternal("big", "run")
		for i := range services {
			big.Services = append(big.Services, &api.ServiceSpec{
				Name: fmt.Sprint("s", i), Mode: api.ModeReplicated, Replicas: replicas,
				Task: &api.TaskSpec{Runtime: api.RuntimeProcess, Command: []string{"true"}},
			})
		}
		d.release(big)
		d.release(withExternal("s", "run"))
		all := map[string]int64{}
		for _, name := range []string{"new", "pw", "s/pw", "big/new"} {
			var n atomic.Int64
			d.Store = withoutLoops{d.desk, d.View().Metered(&n).Fork()}
			require.NoError(t, d.put(t.Context(), name, "value"))
			all[name] = n.Load()
		}
		return all
	}
	small := reads(2, 2)
	require.Equal(t, small, reads(2, 50), "more tasks")
	require.Equal(t, small, reads(50, 2), "more services")
}
