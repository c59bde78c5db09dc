package render

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// watched returns what is printed for a stream of statuses, if the output isn't a terminal.
func watched(statuses ...*api.RolloutStatus) string {
	var out strings.Builder
	p := &rolloutProgress{out: &out}
	for _, s := range statuses {
		p.print(s)
	}
	return out.String()
}

func TestARollbackOnlyContinuesItsOwnJournal(t *testing.T) {
	now := timestamppb.Now()
	status := func(id, phase string) *api.RolloutStatus {
		op := &api.Op{Kind: api.OpBegin, Ok: true, BegunAt: now, EndedAt: now}
		return &api.RolloutStatus{Rollout: &api.Rollout{Id: id, Phase: phase, Journal: []*api.Op{op}}}
	}
	first := status("s/web~1", api.PhaseForward)
	require.Equal(t, watched(first), watched(first, status("s/web~1", api.PhaseRollback)))
	successor := status("s/web~2", api.PhaseRollback)
	require.Equal(t, watched(first)+watched(successor), watched(first, successor))
}

func TestASuccessorSaysWhatItWaitsFor(t *testing.T) {
	first := &api.RolloutStatus{Rollout: &api.Rollout{Id: "s/web~1"}, WaitsFor: "db"}
	successor := &api.RolloutStatus{Rollout: &api.Rollout{Id: "s/web~2"}, WaitsFor: "cache"}
	require.Equal(t, watched(first)+watched(successor), watched(first, successor, successor))
}

func TestAWaitIsPrintedAgainForEachNewReason(t *testing.T) {
	waits := func(text string) *api.RolloutStatus {
		return &api.RolloutStatus{Rollout: &api.Rollout{Id: "s/web~1"}, WaitsFor: text}
	}
	out := watched(waits("preparing"), waits("check 1 failed"), waits("check 2 failed"), waits("preparing"))
	_, lines, _ := strings.Cut(out, "\n")
	require.Equal(t, "… preparing\n… check 1 failed\n", lines)
}
