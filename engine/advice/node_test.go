package advice_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/advice"
	"orch/engine/api"
	"orch/engine/control"
	"orch/engine/monitor/event"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
)

// shop is a simulated cluster whose stack has started on node a. Node b has joined later.
type shop struct {
	*simulate.World
	t     *testing.T
	stack *api.StackSpec
}

// newShop has one service for each volume. Only "data" has backups, and "folder" is the host's /srv.
func newShop(t *testing.T, volumes ...string) shop {
	s := shop{simtest.New(), t, &api.StackSpec{Name: "shop"}}
	s.then(s.NodeUp(&api.Node{Id: "a"}))
	s.then(s.AddTarget("offsite", time.Hour))
	hour := simulate.Duration(time.Hour)
	for _, name := range volumes {
		mount := &api.Mount{Type: "volume", Source: name, Target: "/data"}
		switch name {
		case "folder":
			mount = &api.Mount{Type: api.MountBind, Source: "/srv", Target: "/data"}
		case "data":
			s.stack.Volumes = append(s.stack.Volumes, &api.VolumeSpec{Name: name, Backup: &api.BackupSpec{
				Target: "offsite", Every: hour, Timeout: hour, Keep: &api.BackupKeep{Hourly: 24},
				Consistency: api.ConsistencyLive, Service: name, MaxPause: simulate.Duration(time.Minute),
			}})
		default:
			s.stack.Volumes = append(s.stack.Volumes, &api.VolumeSpec{Name: name})
		}
		s.stack.Services = append(s.stack.Services, &api.ServiceSpec{
			Name: name, Mode: api.ModeReplicated, Replicas: 1,
			Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: name, Mounts: []*api.Mount{mount}},
		})
	}
	s.deploy()
	s.Write()
	s.then(s.Advance(70 * time.Minute))
	s.then(s.NodeUp(&api.Node{Id: "b"}))
	return s
}

// then lets a minute pass after a change that must have succeeded.
func (s shop) then(err error) {
	s.t.Helper()
	require.NoError(s.t, err)
	require.NoError(s.t, s.Advance(time.Minute))
}

func (s shop) deploy() {
	_, err := s.Apply(s.stack, "run")
	s.then(err)
}

func (s shop) set(node, availability string) {
	set := &api.SetNode{Id: node, Availability: availability}
	_, err := s.Propose(&api.Command{Kind: &api.Command_SetNode{SetNode: set}})
	s.then(err)
}

func (s shop) remove(node string) {
	s.then(s.NodeDown(node))
	_, err := s.Propose(&api.Command{Kind: &api.Command_RemoveNode{RemoveNode: &api.RemoveNode{Id: node}}})
	s.then(err)
}

func (s shop) adviceForA() string {
	v := s.State.View()
	return advice.Text(advice.On(v, s.Now).ForNode(v.Node("a"))...)
}

func (s shop) adviceForService(id string) string {
	v := s.State.View()
	return control.Advice(v, v.Service(id), s.Now)
}

func TestALostNode(t *testing.T) {
	for name, c := range map[string]struct {
		volumes     []string
		early, late string
	}{
		"with backups": {
			[]string{"data"}, "^if you know .*`orch volume recover --from a`[^`]*$",
			"^if it is gone for good, `orch volume recover --from a`[^`]*; then `orch node rm a`[^`]*$",
		},
		"with some backups": {
			[]string{"cache", "data"}, "^if you know .*`orch volume recover shop/data`[^`]*$",
			"`orch volume recover shop/data`[^`]*; then `orch node rm a --abandon-volumes` .* volume shop/cache$",
		},
		"without backups": {[]string{"cache"}, "^$", "^if it is gone for good, `orch node rm a --abandon-volumes`"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShop(t, c.volumes...)
			s.then(s.NodeDown("a"))
			require.Regexp(t, c.early, s.adviceForA())
			s.then(s.Advance(5 * time.Minute))
			require.Regexp(t, c.late, s.adviceForA())
			require.False(t, s.State.View().Volumes()[0].Busy(), "a trial changes nothing")
		})
	}
}

func TestDataIsNotGivenUpBecauseItsRecoveryHasToWait(t *testing.T) {
	s := newShop(t, "data")
	s.set("b", api.NodePause)
	s.then(s.NodeDown("a"))
	s.then(s.Advance(5 * time.Minute))
	require.Contains(t, s.adviceForA(), "`orch node activate b`")
	require.NotRegexp(t, "orch volume recover|abandon|node rm", s.adviceForA())
}

func TestADrainIsOnlyAdvisedToMoveVolumesThatCanMove(t *testing.T) {
	s := newShop(t, "cache", "data")
	s.set("a", api.NodeDrain)
	require.Regexp(t, "^`orch node drain a --volumes`", s.adviceForA())
	s.set("b", api.NodePause)
	require.Contains(t, s.adviceForA(), "`orch node activate b`")
	require.NotContains(t, s.adviceForA(), "--volumes")
}

func TestTheMoveOfAFolderNeedsAnEmptyTarget(t *testing.T) {
	s := newShop(t, "folder")
	v := s.State.View()
	step, err := advice.On(v, s.Now).Try(advice.Move(v, v.Volumes()[0], v.Node("b")), "")
	require.NoError(t, err)
	require.Equal(t, "if b has no files in folder /srv, run `orch volume move shop//srv b`", advice.Text(step))
}

func TestAPausedNodeIsActivatedRatherThanLeft(t *testing.T) {
	s := newShop(t, "cache")
	s.stack.Services[0].Replicas = 0
	s.deploy()
	s.set("a", api.NodePause)
	s.stack.Services[0].Replicas = 1
	s.deploy()
	s.then(s.Advance(time.Hour))
	require.Equal(t, "run `orch node activate a`", s.adviceForService("shop/cache"))
}

func TestTheCopyOfARemovedNamesakeIsNamed(t *testing.T) {
	s := newShop(t, "cache")
	s.remove("a")
	s.remove("b")
	s.Erase("a", "")
	s.then(s.NodeUp(&api.Node{Id: "a2", Name: "a"}))
	s.stack.Services[0].Replicas = 2
	s.deploy()
	require.Regexp(t, `earlier node "a".*orch volume abandon shop/cache`, s.adviceForService("shop/cache"))
}

func TestOtherAdviceIsNoNewEvent(t *testing.T) {
	s := newShop(t, "data")
	s.remove("a")
	var warnings event.Warnings
	require.Regexp(t, "stranded.*orch volume recover", warnings.Next(s.State.View(), s.Now))
	s.set("b", api.NodePause)
	require.NotRegexp(t, "stranded", warnings.Next(s.State.View(), s.Now))
}

func TestNoRecoveryIsTriedWhileManyNodesAreDown(t *testing.T) {
	s := newShop(t, "data")
	for i := range 100 {
		id := fmt.Sprint("n", i)
		require.NoError(t, s.NodeUp(&api.Node{Id: id}))
		require.NoError(t, s.NodeDown(id))
	}
	s.then(s.NodeDown("a"))
	require.Empty(t, s.adviceForA())
	s.then(s.Advance(5 * time.Minute))
	require.Equal(t, "if it is gone for good, `orch node rm a` removes it, or says how to bring its data back first",
		s.adviceForA())

	v := s.State.View()
	status := &api.VolumeStatus{Row: v.Copies("shop/data")[0], Condition: api.VolumeUnreachable}
	advice.On(v, s.Now).SetVolumeAdvice(status)
	require.Regexp(t, "^bring node a back.*; if it is gone for good, `orch doctor` says [^`]*$", status.Advice)
}

func TestADrainWaitsForARolloutThatIsInItsWay(t *testing.T) {
	s := newShop(t, "data")
	s.Hold("shop/data", api.TaskState_TASK_STATE_RUNNING)
	s.stack.Services[0].Task.Image = "data:2"
	s.deploy()
	s.set("a", api.NodeDrain)
	require.Regexp(t, "^wait for the rollout of shop/data", s.adviceForA())
	require.NotContains(t, s.adviceForA(), "abort")
}
