package verdict_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/verdict"
)

func TestOneServiceOfACycleKeepsItsOwnCause(t *testing.T) {
	s := newSite(t)
	deploy := func(stack string, needs ...*api.Dependency) {
		web := &api.ServiceSpec{Name: "web", Mode: api.ModeReplicated, Replicas: 1, Task: s.web.Task, DependsOn: needs}
		_, err := s.Apply(&api.StackSpec{Name: stack, Services: []*api.ServiceSpec{web}}, "run")
		s.then(err)
	}
	deploy("blog")
	deploy("shop", &api.Dependency{Service: "blog/web", Condition: api.ConditionReady})
	deploy("blog", &api.Dependency{Service: "shop/web", Condition: api.ConditionReady})
	s.SetReady("blog/web.1#1", false)
	s.SetReady("shop/web.1#1", false)
	s.then(nil)

	judge := verdict.NewJudge(s.State.View(), s.Now)
	require.Equal(t, "down: down dependency shop/web, none", inBrief(verdict.OfStack(judge.Stack("blog"))))
	require.Equal(t, "down: down task_unready, none", inBrief(verdict.OfStack(judge.Stack("shop"))))
}

func TestAGlobalServiceIsBlockedByAnAnchorWithoutANode(t *testing.T) {
	s := newSite(t)
	s.web = &api.ServiceSpec{Name: "web", Mode: api.ModeGlobal, Task: s.web.Task, Placement: &api.Placement{Near: "db"}}
	s.deploy()
	s.then(s.NodeSet("b", &api.SetNode{Availability: api.NodeDrain}))
	s.then(s.SetStack("shop", api.StackStop))
	s.then(s.SetStack("shop", api.StackStart))
	change := s.status().Services[1].Change
	require.Equal(t, api.ChangeBlocked, change.State, s.Show())
	require.Equal(t, "shop/db", change.Cause.Dependency)
}
