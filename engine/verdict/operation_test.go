package verdict_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/state/phrase"
	"orch/engine/verdict"
)

// newSiteWithData returns a running site whose database has a volume on node b, and may move to node c.
func newSiteWithData(t *testing.T) (*site, *api.StackSpec) {
	s := newSite(t)
	s.db.Placement.Constraints = []string{"node.hostname != a"}
	s.db.Task.Mounts = []*api.Mount{{Type: api.MountVolume, Source: "data", Target: "/data"}}
	s.web.Update = &api.RolloutPolicy{Snapshot: []string{"data"}}
	stack := &api.StackSpec{
		Name: "shop", Services: []*api.ServiceSpec{s.db, s.web}, Volumes: []*api.VolumeSpec{{Name: "data"}},
	}
	s.release(stack)
	s.then(s.NodeUp(&api.Node{Id: "c"}))
	return s, stack
}

func (s *site) release(stack *api.StackSpec) {
	_, err := s.Apply(proto.CloneOf(stack), "run")
	s.then(err)
}

func (s *site) changeOf(id string) *api.ChangeVerdict {
	v := s.State.View()
	return verdict.NewJudge(v, s.Now).Service(v.Service(id)).Change
}

func (s *site) requireBlocked(id, code, text string) {
	s.t.Helper()
	change := s.changeOf(id)
	require.Equal(s.t, api.ChangeBlocked, change.State, change)
	require.Equal(s.t, code, change.Cause.Code)
	require.Contains(s.t, change.Cause.Text, text)
}

// moveAndStall moves the database to node c, whose Docker fails before the new task is ready.
func (s *site) moveAndStall() {
	s.Hold("shop/db.1#2", api.TaskState_TASK_STATE_RUNNING)
	s.then(s.Move(simulate.Move{Volume: "shop/data", To: "c"}))
	s.then(s.DockerStops("c"))
}

func migration() *api.ServiceSpec {
	return &api.ServiceSpec{
		Name: "migrate", Mode: api.ModeJob, Job: &api.JobPolicy{Completions: 1, Parallelism: 1},
		Task:      &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "migrate:1"},
		Placement: &api.Placement{Constraints: []string{"node.hostname == a"}},
	}
}

func TestAStuckOperationBlocksTheSnapshotOfARollout(t *testing.T) {
	s, stack := newSiteWithData(t)
	s.moveAndStall()
	s.web.Task.Image = "web:2"
	s.release(stack)
	s.requireBlocked("shop/web", api.CauseNodeFaulty, `snapshot of volume "shop/data": shop/db.1: `)
}

func TestAStuckOperationBlocksAJobThatWaitsForASnapshot(t *testing.T) {
	s, stack := newSiteWithData(t)
	s.moveAndStall()
	s.web.Task.Image = "web:2"
	s.web.DependsOn = []*api.Dependency{{Service: "migrate", Condition: api.ConditionDone}}
	stack.Services = append(stack.Services, migration())
	s.release(stack)
	s.requireBlocked("shop/migrate", api.CauseNodeFaulty, `snapshot of volume "shop/data": shop/db.1: `)
}

func TestATargetThatCannotPrepareBlocksAMoveAndThenFailsIt(t *testing.T) {
	s, _ := newSiteWithData(t)
	s.Data = map[string]simulate.Data{"shop/data": {Size: 100 << 30}}
	s.then(s.Move(simulate.Move{Volume: "shop/data", To: "c"}))
	require.NoError(t, s.DockerHangs("c"))
	require.NoError(t, s.Advance(10*time.Second))
	s.requireBlocked("shop/db", api.CauseNodeFaulty, "shop/db.1: Docker does not answer")

	s.then(nil)
	op := s.State.View().CopyOn("shop/data", "b").Operation
	require.Equal(t, `cannot prepare shop/db.1 on node "c": Docker does not answer`, phrase.Reason(op))
}

func TestASourceThatCouldNotRestartItsTaskBlocksAMove(t *testing.T) {
	s, _ := newSiteWithData(t)
	require.NoError(t, s.Move(simulate.Move{Volume: "shop/data", To: "c"}))
	s.then(s.DockerHangs("b"))
	s.requireBlocked("shop/db", api.CauseNodeFaulty, "could not start it again")
}
