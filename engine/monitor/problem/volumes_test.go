package problem

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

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
	f := blocked("shop/db.1", phrase.NeverSpared("shop/web", 1, "shop"))
	require.Contains(t, f.Problem, "waiting can't help")
	require.Contains(t, f.Problem, "`orch stack stop shop`")
	require.NotContains(t, f.Advice, "wait for")
}

func TestAdviceThatDiscardsDataComesLateAndOnce(t *testing.T) {
	p := withDeadNode(t, nil)
	n, backedUp := p.Nodes[2], p.Volumes[0]
	backedUp.AdviceCode = api.AdviceRecoverVolume // as from an older engine, which tries nothing
	for _, id := range []string{"shop/cache", "shop/etcd-1", "shop/etcd-2", "shop/files"} {
		p.Volumes = append(p.Volumes, &api.VolumeStatus{
			Id: id, Node: "c", Row: backedUp.Row, Condition: backedUp.Condition, Problem: "it is down",
			Advice: "bring it back; if the data is lost, `orch volume abandon`", Replica: strings.Contains(id, "etcd"),
		})
	}
	report := func() (node, consequences string) {
		all := p.Examine()
		require.Len(t, all, 1)
		for _, c := range all[0].Consequences {
			consequences += c.Problem + "\n" + c.Advice + "\n"
		}
		return all[0].Problem + "\n" + all[0].Advice, consequences
	}
	const discards = "abandon|recover|node rm"
	node, consequences := report()
	require.Regexp(t, "; if it is gone for good, add a node unless one is spare, and "+
		"run `orch volume recover --from c`; then run `orch node rm c`; as a last resort, "+
		"`orch node rm c --abandon-volumes` gives up volumes shop/cache, shop/files$", node)
	require.NotRegexp(t, discards, consequences)

	p.Now, p.Nodes[2] = n.StatusSince.AsTime().Add(8*time.Second), proto.CloneOf(n)
	p.Nodes[2].Availability = api.NodeDrain
	node, _ = report()
	require.Regexp(t, "it is drained\nif it is rebooting, run `orch node activate c`", node)
	require.NotRegexp(t, discards, node)
	require.Contains(t, node, "once it has been down for 5 minutes, `orch doctor` also says how to do without it")
}
