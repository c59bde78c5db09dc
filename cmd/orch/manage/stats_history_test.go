package manage

import (
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

func TestHistoryRequest(t *testing.T) {
	now := time.Now()
	r, err := historyRequest("shop/web", "", now.Add(-api.HistoryKept-time.Second), now)
	require.NoError(t, err)
	require.Equal(t, api.HistoryKept, r.Last.AsDuration())
	require.Equal(t, "shop/web", r.Service)

	_, err = historyRequest("", "", now.Add(-api.HistoryKept-time.Hour), now)
	require.ErrorContains(t, err, "only keep their history for 30 days")
	_, err = historyRequest("", "", now.Add(time.Hour), now)
	require.ErrorContains(t, err, "in the future")
	_, err = historyRequest("shop", "n1", now, now)
	require.ErrorContains(t, err, "can't be combined")
}

func TestHistoryOfAService(t *testing.T) {
	from := time.Date(2026, 3, 10, 8, 0, 0, 0, time.Local)
	point := func(step uint32, memory uint64) *api.ServicePoint {
		return &api.ServicePoint{
			Step: step, Tasks: 1, TaskMemory: memory / 2, TaskMemoryPeak: memory, Partial: step == 3,
		}
	}
	r := &api.GetHistoryResponse{
		From: timestamppb.New(from), Step: durationpb.New(time.Hour), Steps: 5,
		Silent: map[string]string{"n2": "it is down", "n3": "it is down"},
		Services: []*api.ServiceHistory{{
			Service: "shop/web", Total: point(0, 700<<20),
			Points: []*api.ServicePoint{point(0, 100<<20), {Step: 2}, point(3, 700<<20), point(4, 100<<20)},
			Marks: []*api.HistoryMark{
				{At: timestamppb.New(from.Add(4 * time.Hour)), Release: 7, Version: "abc", Cause: "run"},
			},
		}},
	}
	var out strings.Builder
	cmd := &cobra.Command{}
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	require.NoError(t, printHistory(cmd, &api.GetHistoryRequest{Service: "shop/web"}, r, "table"))
	// Step 1 is a gap. In step 2, there was no task, which is a zero for their number, and nothing for their memory.
	require.Regexp(t, `memory per task +350M +700M +▂  █▂\n`, out.String())
	require.Regexp(t, `tasks \(mean\) +1 +- +█ ▁██\n`, out.String())
	require.Regexp(t, `incomplete +\?\nchanges +\^\n`, out.String())
	require.Regexp(t, `Mar 10 12:00 +release 7 \(run\), version abc`, out.String())
	require.Contains(t, out.String(), "The history of nodes n2, n3 is missing, each for this reason: it is down.")
}
