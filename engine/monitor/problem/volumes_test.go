package problem

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

func TestADrainThatCannotEndIsNotAwaited(t *testing.T) {
	p, n := &Evidence{}, &api.Node{Id: "a", Name: "a", Status: api.NodeUp, DrainStops: true}
	p.Nodes = []*api.Node{n}
	p.Volumes = []*api.VolumeStatus{{Slots: []string{"shop/db.1"}, Row: &api.Volume{NodeId: "a", Exists: true}}}
	blocked := func(slot string, why *api.Phrase) (found Finding) {
		p.Undrained = append(p.Undrained, &api.Task{
			NodeId: "a", SlotId: slot, Desired: api.TaskDesired_TASK_DESIRED_RUN,
			Wait: &api.Wait{ReasonPhrase: phrase.Because(phrase.NodeDrained("a"), why)},
		})
		p.examineVolumes(func(f Finding) {
			if f.Code == CodeDrainBlocked {
				found = f
			}
		})
		return found
	}
	require.Contains(t, blocked("shop/db.1", phrase.StopsAfterClient("shop/web.2")).Advice, "wait for that")
	f := blocked("shop/web.2", phrase.NeverSpared("shop/web", 1, "shop"))
	require.Contains(t, f.Problem, "waiting can't help")
	require.Contains(t, f.Problem, "`orch stack stop shop`")
	require.NotContains(t, f.Advice, "wait")
}
