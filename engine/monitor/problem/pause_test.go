package problem_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/monitor/problem"
	"orch/engine/verdict"
)

// On a quiet site, nodes report failed requests for minutes, because no later one shows that the site works again.
func TestRequestsThatOnlyFailInThePauseOfAMoveRaiseNoAlarm(t *testing.T) {
	alarm := []string{"shop/web: problem raised"}
	for name, c := range map[string]struct {
		moved       string
		first, last time.Duration // of the failures, from the start of the pause
		want        []string
	}{
		"only in the pause": {"shop/data", 5 * time.Second, 15 * time.Second, nil},
		"also before it":    {"shop/data", -10 * time.Second, 15 * time.Second, alarm},
		"also after it":     {"shop/data", 5 * time.Second, 2 * time.Minute, alarm},
		"another stack":     {"blog/data", 5 * time.Second, 15 * time.Second, alarm},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLeader(t)
			l.deployShop()
			l.watchShop(2 * time.Minute)
			pause := l.world.Now
			l.watchShop(2 * time.Minute)

			v := l.world.State.View()
			facts := proto.CloneOf(v.Nodes()[0].Facts)
			facts.Symptoms = []*api.Symptom{{
				Kind: api.SymptomRequestsFailing, Service: "shop/web", Version: v.Service("shop/web").Version,
				Since: timestamppb.New(pause.Add(c.first)), LastFailureAt: timestamppb.New(pause.Add(c.last)),
			}}
			require.NoError(t, l.world.NodeSet(v.Nodes()[0].Name, &api.SetNode{Facts: facts}))
			move := &api.VolumeOperation{
				Kind: api.OperationMove, Outcome: api.OutcomeSucceeded,
				StoppedAt: timestamppb.New(pause), Stopped: durationpb.New(12 * time.Second),
			}
			v = l.world.State.View()
			ev := problem.Evidence{
				Now: l.world.Now, Info: &api.InfoResponse{Leader: "n1"}, Nodes: v.Nodes(),
				Stacks:  []*api.StackStatus{verdict.NewJudge(v, l.world.Now).Stack("shop")},
				Volumes: []*api.VolumeStatus{{Id: c.moved, Row: &api.Volume{Id: c.moved, Operation: move}}},
			}
			found := ev.Examine()
			require.Len(t, found, 1, "doctor still shows it")
			l.finds(5*time.Minute, found...)
			l.sent("", c.want...)
		})
	}
}
