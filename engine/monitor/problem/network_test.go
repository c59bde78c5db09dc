package problem

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func withFailingRequests() *Evidence {
	ev := healthy()
	ev.Stacks[0].Services[0].Problems = []*api.ServiceProblem{
		{Service: "web", Code: api.SymptomRequestsFailing, Text: "all fail", Advice: "run `orch rollback shop`"},
	}
	return ev
}

func TestATaskThatIsCutOffIsOneFinding(t *testing.T) {
	ev := withFailingRequests()
	ev.Network = []*api.Finding{{Node: "b", What: api.CheckLinks, Text: "no bridge", Services: []string{"shop/web"}}}
	all := ev.Examine()
	require.Equal(t, []string{"node b"}, abouts(all))
	require.Equal(t, Critical, all[0].Severity)
	require.Equal(t, []string{"service shop/web"}, abouts(all[0].Consequences))
}

func TestAnotherFaultOfTheNetworkIsOnlySuspected(t *testing.T) {
	for _, check := range []*api.Finding{
		{Node: "b", What: api.CheckLinks, Services: []string{"shop/db"}},
		{Node: "b", Peer: "a", What: api.CheckOverlay},
	} {
		ev := withFailingRequests()
		ev.Network = []*api.Finding{check}
		all := ev.Examine()
		require.Equal(t, []string{"node b", "service shop/web"}, abouts(all))
		const want = "first fix the network of b, which may be the cause; apart from that, run `orch rollback shop`"
		require.Equal(t, want, all[1].Advice)
	}
}

func TestADiskThatHangsIsSuspected(t *testing.T) {
	ev := withFailingRequests()
	ev.Nodes[1].Facts.Runtimes[0].Unwritable = true
	require.Contains(t, ev.Examine()[1].Advice, "first fix the disk of b, which may be the cause")
}

func TestABlockedPortIsANoteThatExplainsNothing(t *testing.T) {
	ev := withFailingRequests()
	ev.Network = []*api.Finding{{Node: "b", What: api.CheckFirewall, Ok: true, Note: true, Text: "port 80"}}
	all := ev.Examine()
	require.Len(t, all, 2)
	require.Equal(t, CodePortBlocked, all[0].Code)
	require.Equal(t, Note, all[0].Severity)
	require.Equal(t, "run `orch rollback shop`", all[1].Advice)
}

func TestANodeThatDoesNotAnswerIsNotToBeCheckedAgain(t *testing.T) {
	ev := withFailingRequests()
	ev.Network = []*api.Finding{{Node: "b", What: api.CheckNode, Text: "it can't be asked: timeout"}}
	all := ev.Examine()
	require.Equal(t, CodeNetworkFailing, all[0].Code)
	require.Contains(t, all[0].Advice, "`systemctl status orch`")
	require.NotContains(t, all[0].Advice, "network check")
	require.Contains(t, all[1].Advice, "first fix node b, which may be the cause")
}

// The leader's own firewall or ARP table may be what keeps a node's heartbeats from it.
func TestANodeThatIsDownMayOnlyBeCutOffFromTheLeader(t *testing.T) {
	ev := Evidence{
		Info:  &api.InfoResponse{Leader: "id-a"},
		Nodes: []*api.Node{{Id: "id-a", Name: "a"}, {Id: "id-b", Name: "b", Status: api.NodeDown}},
	}
	require.Contains(t, ev.nodeDown(ev.Nodes[1]).Advice, "check the network between b and the leader a")
}

func TestChecksThatFailForOneReasonAreOneFinding(t *testing.T) {
	failed := func(node, peer string, checks ...string) (all []*api.Finding) {
		for _, what := range checks {
			all = append(all, &api.Finding{Node: node, Peer: peer, What: what, Text: what})
		}
		return all
	}
	timeouts := []string{api.CheckMesh, api.CheckOverlay, api.CheckRelay}
	for name, c := range map[string]struct {
		checks []*api.Finding
		want   []string
	}{
		"b's link is congested": {slices.Concat(
			failed("a", "b", timeouts...), failed("a", "b", api.CheckDelay), failed("c", "b", timeouts...),
			failed("b", "a", api.CheckDelay, api.CheckMesh), failed("b", "c", api.CheckDelay),
		), []string{"b delay"}},
		"only one pair has a delay": {slices.Concat(
			failed("a", "b", api.CheckDelay), failed("b", "a", api.CheckDelay), failed("c", "b", api.CheckRelay),
		), []string{"a delay", "b delay", "c relay"}},
		"b answers the leader too late": {slices.Concat(
			failed("a", "b", api.CheckDelay), failed("b", "", api.CheckNode),
		), []string{"a delay"}},
		"large packets are lost": {slices.Concat(
			failed("a", "b", api.CheckPackets, api.CheckOverlay, api.CheckRelay), failed("b", "a", api.CheckRelay),
		), []string{"a packets"}},
		"a firewall closes two ports": {failed("a", "b", api.CheckMesh, api.CheckRelay), []string{"a mesh", "a relay"}},
	} {
		ev := &Evidence{Network: c.checks}
		for _, node := range []string{"a", "b", "c"} {
			ev.Nodes = append(ev.Nodes, &api.Node{Name: node, Status: api.NodeUp, Facts: &api.NodeFacts{}})
		}
		var got []string
		ev.examineNetworks(func(f Finding) { got = append(got, f.Subject.ID+" "+f.part) })
		require.Equal(t, c.want, got, name)
	}
}
