package web

import (
	"html"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/monitor/problem"
)

// onNodes returns a finding for each node.
func onNodes(code problem.Code, text, advice string, names ...string) (all []problem.Finding) {
	for _, name := range names {
		all = append(all, problem.Finding{
			Code: code, Subject: problem.Subject{Kind: problem.KindNode, ID: name}, About: "node " + name,
			Problem: text, Advice: advice,
		})
	}
	return all
}

func TestNodesWithOneCauseAreOneBox(t *testing.T) {
	s, cs := overviewState(t, newAdminCluster())
	cs.nodeNamed("n3").Status = api.NodeUp
	findings := onNodes(problem.CodeDiskFull, "the disk is full", "prune", "n1", "n2", "n3")
	findings = append(findings, onNodes(problem.CodeRuntimeUnusable, evil, "start Docker", "n1", "n2", "n3")...)
	findings = append(findings, onNodes(problem.CodePortClosed, "port 80 is taken", "stop it", "n1", "n2")...)
	findings = append(findings, onNodes(problem.CodePortClosed, "port 81 is taken", "stop it", "n3")...)
	findings[6].Problem, findings[7].Problem = "port 80 is taken: by process 1", "port 80 is taken: by process 2"
	findings[6].Group, findings[7].Group = "port 80", "port 80"
	findings[1].Advice, findings[7].Severity = "enlarge it", problem.Critical
	all := cs.problems(findings)
	require.Len(t, all, 3)
	require.Equal(t, notice{
		Tone: warn, Title: link{"Nodes n1, n2 and n3", "/nodes"},
		Text: []string{"The disk is full", "n1 and n3: prune", "n2: enlarge it", evil, "Start Docker"},
	}, all[1])
	require.Equal(t, notice{
		Tone: bad, Title: link{"Nodes n1 and n2", "/nodes"},
		Text: []string{"n1: port 80 is taken: by process 1", "n2: port 80 is taken: by process 2", "Stop it"},
	}, all[0])
	require.Equal(t, link{"Node n3", "/node/n3"}, all[2].Title)
	text := s.attention(t.Context(), cs, diagnosis{at: time.Now(), findings: findings}, nil, false).Render()
	require.NotContains(t, text, "<script>")
}

func TestOneBoxKeepsTheButtonOfEachNode(t *testing.T) {
	_, cs := overviewState(t, newAdminCluster())
	cs.nodeNamed("n3").Status = api.NodeUp
	findings := onNodes(problem.CodeDrainBlocked, "no node has room", "add one", "n1", "n2", "n3")
	findings[0].Remedy, findings[1].Remedy = problem.RemedyActivateNode, problem.RemedyActivateNode
	findings[2].See = findings[2].Subject
	all := cs.problems(findings)
	require.Len(t, all, 1)
	require.Regexp(t, `(?s)value="n1".*End the drain: n1.*value="n2".*End the drain: n2.*"/node/n3">Details: n3`,
		all[0].element("n").Render())
}

func TestNodesThatAreDownAreOneBox(t *testing.T) {
	_, cs := overviewState(t, newAdminCluster())
	var findings []problem.Finding
	for _, n := range cs.nodes.Nodes {
		n.Status, n.StatusReason = api.NodeDown, "it is silent"
		f := problem.NodeDown(n, time.Now())
		f.Advice = "run `orch node rm " + n.Name + "`"
		f.Consequences = onNodes(problem.CodeEngineUnreachable, "it can't be reached", "unlock it", n.Name)
		f.Consequences[0].About = "engine " + n.Name
		findings = append(findings, f)
	}
	findings[1].Consequences = append(findings[1].Consequences, problem.Finding{About: "service shop/web"})
	findings[2].Problem = "it has never connected"
	findings[2].Advice = "run `orch volume abandon --replicas --node n3`"
	all := cs.problems(findings)
	require.Len(t, all, 1)
	text := html.UnescapeString(all[0].element("n").Render())
	for _, want := range []string{
		"Nodes n1, n2 and n3", "n1 and n2: it has been down", "n3: it has never connected", "orch node rm NODE",
		"n3: run <code>orch volume abandon --replicas --node NODE", "Engines n1, n2 and n3", "It can't be reached",
		"Service shop/web",
	} {
		require.Equal(t, 1, strings.Count(text, want), "%s in %s", want, text)
	}
	require.Len(t, cs.problems(nil), 1, "before the doctor has answered")
}
