package state_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

func TestResumingBetweenTwoOps(t *testing.T) {
	const id = "app/web~1"
	now := &timestamppb.Timestamp{Seconds: 100}
	secondOp := func(op *api.Op, outcome string) *api.Command {
		first := &api.Op{Kind: api.OpReplace, Ok: true, EndedAt: now}
		advance := &api.RolloutAdvance{Id: id, Seq: 1, End: first, Begin: op, Outcome: outcome}
		return &api.Command{Kind: &api.Command_Changes{Changes: &api.Changes{Rollouts: []*api.RolloutAdvance{advance}}}}
	}
	signal := func(name string) *api.Command {
		s := &api.SignalRollout{ServiceId: "app/web", Signal: name}
		return &api.Command{Kind: &api.Command_SignalRollout{SignalRollout: s}}
	}
	promoted := []*api.Command{
		secondOp(&api.Op{Kind: api.OpWaitSignal, Text: api.SignalPromote}, ""),
		signal(api.SignalPromote), signal(api.SignalPause), signal(api.SignalResume),
	}
	failed := []*api.Command{
		secondOp(&api.Op{Kind: api.OpFail, EndedAt: now}, api.OutcomePaused), signal(api.SignalResume),
	}
	for name, c := range map[string]struct {
		set      uint32
		commands []*api.Command
		ops      int
	}{
		"a promotion is kept":        {14, promoted, 2},
		"an older entry starts over": {13, promoted, 0},
		"a failure starts over":      {14, failed, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := filled()
			for _, command := range c.commands {
				command.Time, command.Version = now, c.set
				require.NoError(t, s.Apply(s.View().Index()+1, command).Err)
			}
			r := s.View().Rollout(id)
			require.Empty(t, r.Outcome)
			require.Len(t, r.Journal, c.ops)
		})
	}
}
