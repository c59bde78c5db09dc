package problem_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/monitor/problem"
	"orch/engine/verdict"
)

// deployShop deploys a stack in which web depends on db.
func (l *leader) deployShop() {
	service := func(name string, needs ...*api.Dependency) *api.ServiceSpec {
		return &api.ServiceSpec{
			Name: name, Mode: api.ModeReplicated, Replicas: 1, DependsOn: needs,
			Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: name},
		}
	}
	web := service("web", &api.Dependency{Service: "db", Condition: api.ConditionReady})
	_, err := l.world.Apply(&api.StackSpec{Name: "shop", Services: []*api.ServiceSpec{service("db"), web}}, "run")
	require.NoError(l.t, err)
	l.now = l.world.Now
}

// watchShop lets a time pass in which that stack is examined each minute.
func (l *leader) watchShop(d time.Duration) {
	for range d / time.Minute {
		require.NoError(l.t, l.world.Advance(time.Minute))
		shop := verdict.NewJudge(l.world.State.View(), l.world.Now).Stack("shop")
		ev := problem.Evidence{Now: l.world.Now, Info: &api.InfoResponse{Leader: "n1"}}
		ev.Stacks = []*api.StackStatus{shop}
		l.finds(time.Minute, ev.Examine()...)
	}
}

func TestAFirstStartThatNeverEndsIsSent(t *testing.T) {
	l := newLeader(t)
	l.world.Hold("shop/web", api.TaskState_TASK_STATE_RUNNING)
	l.deployShop()
	l.watchShop(55 * time.Minute)
	l.sent("")
	l.watchShop(time.Hour)
	l.sent("", "shop/web: problem raised")
}

func TestAnOldOutageOfADependencyHidesNoNewOne(t *testing.T) {
	for delay, want := range map[time.Duration][]string{5 * time.Minute: nil, time.Hour: {"shop/web: problem raised"}} {
		l := newLeader(t)
		l.deployShop()
		l.watchShop(time.Minute)
		l.world.Hold("shop/db", api.TaskState_TASK_STATE_RUNNING) // a successor doesn't become ready either
		l.world.SetReady("shop/db.1#1", false)
		l.watchShop(delay)
		l.sent("", "shop/db: problem raised")
		l.world.SetReady("shop/web.1#1", false)
		l.watchShop(time.Hour)
		l.sent("", want...)
	}
}

func TestANewLeaderSendsTheReminderOfAnExpiredAcknowledgement(t *testing.T) {
	l := newLeader(t)
	found := []problem.Finding{webDown}
	l.finds(time.Hour, found...)
	l.sent("", "problem raised")
	stored, _ := problem.Acknowledge(found, webDown.Code, "shop/web")
	stored[0].ExpiresAt = timestamppb.New(l.now)
	for round := range 100 {
		if round == 2 {
			l.watch = problem.Watch{}
		}
		l.finds(5*time.Second, found...)
		if len(l.watch.Lapsed(stored, found, slices.Collect(maps.Values(l.rows)), l.now)) > 0 {
			stored = nil
		}
	}
	l.sent("", "problem raised")
	require.Empty(t, stored)
}
