package problem

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestBrokenPath(t *testing.T) {
	relay := func(from string, ok bool) *api.Finding {
		return &api.Finding{Node: from, Peer: "b", What: api.CheckRelay, Ok: ok}
	}
	arp := &api.Finding{Node: "a", Peer: "b", What: api.CheckARP, Text: "a has an entry"}
	const conclusion = ", so the path between b and the leader a is at fault"
	for name, test := range map[string]struct {
		through string
		checks  []*api.Finding
		want    string
	}{
		"nothing is known":            {},
		"the host is dead":            {checks: []*api.Finding{relay("a", false), relay("c", false), arp}},
		"only the daemon has stopped": {checks: []*api.Finding{relay("a", true), relay("c", true)}},
		"the leader hasn't checked":   {checks: []*api.Finding{relay("c", true)}},
		"its engine announces itself": {through: "c", want: "orch runs there and reaches c" + conclusion},
		"another node reaches it": {
			checks: []*api.Finding{relay("a", false), relay("c", true)},
			want:   "its host is up and c reaches it" + conclusion,
		},
		"the leader sees a cause": {
			through: "c", checks: []*api.Finding{arp},
			want: "orch runs there and reaches c" + conclusion + "; a has an entry",
		},
	} {
		engines := []*api.EngineStatus{{Name: "b", Through: test.through}}
		require.Equal(t, test.want, BrokenPath("b", "a", engines, test.checks).GetText(), name)
	}
}

func TestANodeThatIsCutOffFromTheLeader(t *testing.T) {
	for want, spoil := range map[string]func(*Evidence){
		"orch runs there and reaches c": func(ev *Evidence) { ev.Info.Engines[1].Through = "c" },
		"what the check has seen": func(ev *Evidence) {
			ev.Network = []*api.Finding{{Node: "b", Peer: "a", What: api.CheckPath, Text: "what the check has seen"}}
		},
	} {
		ev := healthy()
		ev.Nodes[1].Status = api.NodeDown
		spoil(ev)
		all := ev.Examine()
		require.Len(t, all, 1)
		require.Equal(t, CodeNodeDown, all[0].Code)
		require.Contains(t, all[0].Problem, want)
		require.Equal(t, "check the network between b and the leader a, on both hosts", all[0].Advice)
	}
}
