package manage

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/cmd/internal/render"
	"orch/engine/api"
)

func TestPrintScaling(t *testing.T) {
	now := time.Unix(1000, 0)
	load := &api.Load{Requests: 210.4, InFlight: 12, Queue: 4, Cpus: 0.5, Ready: 1, Values: map[string]float64{"p": 7}}
	r := &api.GetScalingResponse{
		Spec: &api.AutoscaleSpec{Max: 20, Policy: "a.star:f", ParamsJson: `{"n":1}`},
		Scale: &api.Scale{Count: 3, Changes: []*api.ScaleChange{
			{Kind: api.ScaleWake, To: 1, Reason: "a request"},
			{Kind: api.ScalePolicy, From: 1, To: 3, Wish: 3, Load: load},
		}},
		Now: &api.Load{Ready: 2}, Wish: proto.Int32(1), Reason: "quiet", Held: "not yet",
		SleepsAt: timestamppb.New(now.Add(14 * time.Minute)),
	}
	var out strings.Builder
	require.NoError(t, printScaling(&out, "shop/web", r, now))
	require.Equal(t, `service  shop/web
bounds   0 to 20 tasks
policy   a.star:f with n = 1
count    3, 2 ready
load     0.0 requests/s, 0 in flight, 0 in the queue, 0.00 CPUs
wish     1 task: quiet
held     not yet
sleeps   in 14m, at `+render.ClockTime(r.SleepsAt)+`, if it stays unused

AT  COUNT   CAUSE   WISH  READY  REQUESTS/S  IN FLIGHT  QUEUE  CPUS  WHY
    0 -> 1  wake    -     -      -           -          -      -     a request
    1 -> 3  policy  3     1      210         12         4      0.50  p = 7
`, out.String())
}
