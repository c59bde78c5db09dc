package verdict_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/verdict"
)

func TestACauseIsFollowedThroughADegradedService(t *testing.T) {
	s := newSite(t)
	worker := proto.CloneOf(s.web)
	worker.Name = "worker"
	worker.DependsOn[0].Service = "web"
	_, err := s.Apply(&api.StackSpec{Name: "shop", Services: []*api.ServiceSpec{s.db, s.web, worker}}, "run")
	s.then(err)
	require.NoError(t, s.NodeDown("b"))
	s.SetReady("shop/web.1#1", false)
	s.SetReady("shop/worker.1#1", false)
	s.then(nil)
	require.Equal(t, "shop/db", s.status().Services[2].Health.Cause.Dependency)
}

func TestAStackNamesTheRestoreAndNotItsClients(t *testing.T) {
	down := func(name string, cause *api.VerdictCause) *api.ServiceStatus {
		return &api.ServiceStatus{
			Name:   name,
			Health: &api.HealthVerdict{State: api.HealthDown, Cause: cause},
			Change: &api.ChangeVerdict{State: api.ChangeNone},
		}
	}
	for dependency, want := range map[string]string{"shop/db": "db", "other/db": "web"} {
		stack := &api.StackStatus{Stack: "shop", Services: []*api.ServiceStatus{
			down("db", &api.VerdictCause{Code: api.CauseOperation}),
			down("web", &api.VerdictCause{Code: api.CauseDependency, Dependency: dependency}),
		}}
		require.Equal(t, want, verdict.OfStack(stack).Health.Cause.Service)
	}
}
