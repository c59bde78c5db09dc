package simtest_test

import (
	"cmp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
)

// scaledWorld returns a cluster that runs app/web with 2 of 1 to 4 tasks, and app/db without autoscale.
func scaledWorld(t *testing.T) *simulate.World {
	w := simtest.New()
	require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
	task := &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "v1"}
	_, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{
		{Name: "db", Mode: api.ModeReplicated, Replicas: 1, Task: task},
		{Name: "web", Mode: api.ModeReplicated, Autoscale: simtest.Autoscale(1, 4), Task: task},
	}}, "run")
	require.NoError(t, err)
	require.NoError(t, w.Advance(time.Minute))
	require.NoError(t, simtest.SetScale(w, "app/web", api.ScalePolicy, 2))
	return w
}

// An operator's mistake is refused. A decision of the engine that the state has overtaken changes nothing.
func TestSetScale(t *testing.T) {
	for name, c := range map[string]struct {
		service, kind  string
		from, to, want int32
		refusal        string
	}{
		"up":                    {kind: api.ScalePolicy, from: 2, to: 4, want: 4},
		"down":                  {kind: api.ScalePolicy, from: 2, to: 1, want: 1},
		"from another count":    {kind: api.ScalePolicy, from: 3, to: 4, want: 2},
		"above max":             {kind: api.ScalePolicy, from: 2, to: 5, want: 2},
		"sleep below min":       {kind: api.ScaleSleep, from: 2, want: 2},
		"wake while awake":      {kind: api.ScaleWake, to: 1, want: 2},
		"pin below min":         {kind: api.ScalePin, want: 0},
		"pin above max":         {kind: api.ScalePin, to: 5, want: 2, refusal: "allows 0 to 4"},
		"auto without a pin":    {kind: api.ScaleAuto, want: 2},
		"unknown kind":          {kind: api.ScaleBounds, want: 2, refusal: "unknown kind"},
		"pin without autoscale": {service: "app/db", kind: api.ScalePin, to: 2, want: 1, refusal: "has no autoscale"},
		"no autoscale any more": {service: "app/db", kind: api.ScalePolicy, from: 1, to: 2, want: 1},
	} {
		t.Run(name, func(t *testing.T) {
			w, id := scaledWorld(t), cmp.Or(c.service, "app/web")
			m := &api.SetScale{ServiceId: id, Change: &api.ScaleChange{Kind: c.kind, From: c.from, To: c.to}}
			_, err := w.Propose(&api.Command{Kind: &api.Command_SetScale{SetScale: m}})
			if c.refusal == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, c.refusal)
			}
			require.Equal(t, c.want, state.Replicas(w.State.View().Service(id)))
		})
	}
}

func TestOnlyTheNewestScaleChangesAreKept(t *testing.T) {
	w := scaledWorld(t)
	early := w.State.View().Service("app/web")
	for i := range int32(60) {
		require.NoError(t, simtest.SetScale(w, "app/web", api.ScalePolicy, 3+i%2))
	}
	web := w.State.View().Service("app/web")
	require.Len(t, web.Scale.Changes, 50)
	require.EqualValues(t, 4, state.LastScaleChange(web).To)
	require.EqualValues(t, 2, state.LastScaleChange(early).To, "older views stay as they are")
}
