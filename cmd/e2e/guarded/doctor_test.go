package guarded

import (
	"slices"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/agent/symptom"
	"orch/engine/api"
	"orch/engine/monitor/problem"
	"orch/engine/state"
	"orch/engine/verdict"
)

// monitor lets the nodes report their symptoms and the leader review the release, and then asks doctor.
func (s *site) monitor() {
	now := s.world.Now
	if now.Sub(s.monitoredAt) < symptom.Interval {
		return
	}
	s.monitoredAt = now
	for _, n := range s.nodes {
		s.reportSymptoms(n)
	}
	ask := func(q *api.TrafficQuery) ([]*api.TrafficCount, []string) {
		return s.counts(q.Version, q.Window.AsDuration())
	}
	for _, command := range s.reviewer.Next(s.world.State.View(), now, ask) {
		s.propose(command)
	}
	s.hasAlarmed = s.hasAlarmed || s.doctorFindsFailingRequests()
}

func (s *site) reportSymptoms(n *node) {
	totals := &api.TotalsResponse{Troubled: n.ledger.Troubled(s.world.Now)}
	symptoms := n.symptoms.Next(symptom.Sample{Traffic: totals}, s.world.Now)
	stored := s.world.State.View().Node(n.id).Facts
	if n.isSilent || len(symptoms)+len(stored.Symptoms) == 0 {
		return
	}
	facts := proto.CloneOf(stored)
	facts.Symptoms = symptoms
	s.propose(&api.Command{Kind: &api.Command_SetNode{SetNode: &api.SetNode{Id: n.id, Facts: facts}}})
}

func (s *site) propose(command *api.Command) {
	_, err := s.world.Propose(command)
	require.NoError(s.t, err)
}

func (s *site) doctorFindsFailingRequests() bool {
	status := verdict.NewJudge(s.world.State.View(), s.world.Now).Stack("app")
	evidence := problem.Evidence{
		Now: s.world.Now, Info: &api.InfoResponse{Leader: "n1"}, Stacks: []*api.StackStatus{status},
	}
	return slices.ContainsFunc(problem.Unfold(evidence.Examine()), func(f problem.Finding) bool {
		return f.Code == problem.CodeRequestsFailing && f.Severity != problem.Note
	})
}

// isMarked reports whether `orch stack releases` shows that the new release has failed requests.
func (s *site) isMarked() bool {
	return state.RegressionOf(s.world.State.View().Release("app", 2), "web") != nil
}
