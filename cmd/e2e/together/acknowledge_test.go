package together

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/monitor/problem"
)

// deleteLapsed deletes acknowledgements as the leader does after an examination.
func (c *examined) deleteLapsed(found []problem.Finding) {
	v := c.State.View()
	if lapsed := c.watch.Lapsed(v.Acknowledgements(), found, v.Problems(), c.Now); len(lapsed) > 0 {
		change := &api.ChangeAcknowledgements{Delete: lapsed}
		_, err := c.Propose(&api.Command{Kind: &api.Command_ChangeAcknowledgements{ChangeAcknowledgements: change}})
		c.check(err)
	}
}

// succeeds runs a line, and checks its output against a pattern.
func (c *examined) succeeds(t *testing.T, line, want string) {
	t.Helper()
	out, err := c.run(line + " &")
	require.NoError(t, err, out)
	require.Regexp(t, want, out)
}

// fails is like succeeds, for a line that ends with an error.
func (c *examined) fails(t *testing.T, line, want string) {
	t.Helper()
	out, err := c.run(line + " &")
	require.Error(t, err, out)
	require.Regexp(t, want, out)
}

func (c *examined) rollBack(stack string) {
	c.do("deploy "+stack, 2*time.Minute)
	c.do("deploy "+stack+" tag=bad", 10*time.Minute)
}

func TestAnAcknowledgedRollbackCountsAgainWithTheNextOne(t *testing.T) {
	sent := messages(t, func(c *examined) {
		c.rollBack("shop")
		c.fails(t, "orch doctor", "orch problem acknowledge release_failed shop --reason")
		c.do("orch problem acknowledge release_failed shop --reason known", time.Minute)
		c.watch = problem.Watch{} // another leader
		c.do("wait 240h", 5*time.Minute)
		c.succeeds(t, "orch doctor", "by admin until it changes: known")

		c.do("deploy shop tag=bad report", 0)
		for c.State.View().Release("shop", 3).Outcome == "" {
			c.advance(time.Second) // without an examination, so the row is still there
		}
		c.fails(t, "orch doctor", "release 3 was rolled back")
		c.do("wait 1s", 5*time.Minute)
		require.Empty(t, c.State.View().Acknowledgements())

		c.do("orch problem acknowledge release_failed shop --reason known", 0)
		c.do("orch stack rm shop", 0)
		c.do("wait 2m", 0)
		require.Empty(t, c.State.View().Acknowledgements())
		c.do("wait 1s", 2*time.Minute)
	})
	require.Len(t, sent, 3) // both rollbacks, and the end
}

func TestAProblemThatOutlastsItsAcknowledgementIsSentOnceMore(t *testing.T) {
	sent := messages(t, func(c *examined) {
		c.rollBack("shop")
		c.do("orch problem acknowledge release_failed shop --reason known --for 10m", 9*time.Minute)
		require.Len(t, c.sent, 1)
		c.watch = problem.Watch{} // another leader
		c.do("wait 2m", 10*time.Minute)
		c.fails(t, "orch doctor", "was rolled back")

		c.do("orch problem acknowledge release_failed shop --reason known", time.Minute)
		c.do("deploy shop tag=2", 5*time.Minute)
		require.Empty(t, c.State.View().Acknowledgements())
	})
	require.Len(t, sent, 3)
	for i, want := range []string{"release rolled back", "problem raised", "problem ended"} {
		require.Contains(t, sent[i], want)
	}
}

func TestATeamOnlyAcknowledgesItsOwnProblems(t *testing.T) {
	messages(t, func(c *examined) {
		c.rollBack("shop")
		c.rollBack("team-app")
		c.do("down n3", 5*time.Minute)
		const acknowledge, withdraw = "orch problem acknowledge --reason known ", "orch problem withdraw "
		for name, refusal := range map[string]string{"release_failed shop": "not stack shop", "node_down n3": "admin"} {
			c.fails(t, "team: "+acknowledge+name, refusal)
			c.succeeds(t, acknowledge+name, name)
			c.fails(t, "team: "+withdraw+name, refusal)
		}
		c.succeeds(t, "team: "+acknowledge+"release_failed team-app", "until it changes")
		c.succeeds(t, "orch audit", "team +problem release_failed team-app: acknowledge.*known")
		c.succeeds(t, "team: "+withdraw+"release_failed team-app", "Withdrew")
		c.do("up n3", 0)
		c.do("deploy shop", 0)
		c.do("deploy team-app", 5*time.Minute)
	})
}

func TestAnAcknowledgedNodeHidesNothingOfAStack(t *testing.T) {
	messages(t, func(c *examined) {
		c.do("deploy team-app db", 3*time.Minute)
		node := c.State.View().Copies("team-app/data")[0].NodeName
		c.do("down "+node, 2*time.Minute)
		const acknowledge = "orch problem acknowledge --reason known "
		c.succeeds(t, acknowledge+"node_down "+node, "(?s)still count.*service_unready team-app/db")
		c.fails(t, "orch doctor", "(?m)^service team-app/db")
		c.do("team: "+acknowledge+"service_unready team-app/db", 20*time.Minute)
		c.succeeds(t, "orch doctor", "Nothing else is wrong")

		c.do("up "+node, 10*time.Second)
		c.do("down "+node, time.Minute)
		c.fails(t, "orch doctor", "(?m)^node "+node)
		c.do("up "+node, 5*time.Minute)
	})
}
