package rotate_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/control/rotate"
	"orch/engine/security/seal"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
)

// cluster is a simulated cluster whose stacks a, b and c use the secret "pw", with the value "old".
type cluster struct {
	*testing.T
	*simulate.World
	planner rotate.Planner
	drafts  draft.Builder
	names   map[string]string // of values, by digest
	breaks  map[string]bool   // "b new": stack b fails when it is updated to that value
}

func newCluster(t *testing.T) *cluster {
	t.Parallel()
	key := seal.NewKey()
	c := &cluster{
		T: t, World: simtest.New(), planner: rotate.Planner{Key: key},
		names: map[string]string{}, breaks: map[string]bool{},
	}
	c.drafts = draft.Builder{View: c.view, Key: key}
	require.NoError(t, c.NodeUp(&api.Node{Id: "n", Name: "n"}))
	c.set("old")
	for _, name := range []string{"a", "b", "c"} {
		c.deploy(name, nil)
	}
	require.NoError(t, c.Advance(time.Minute))
	return c
}

func (c *cluster) view() state.View { return c.State.View() }

func (c *cluster) row() *api.SecretRotation { return c.view().SecretRotation("pw") }

func (c *cluster) commit(command *api.Command) {
	c.Helper()
	_, err := c.Propose(command)
	require.NoError(c, err)
}

func (c *cluster) value(text string) *api.SecretValue {
	value, err := c.drafts.Seal("", "pw", []byte(text))
	require.NoError(c, err)
	c.names[value.Digest] = text
	return value
}

// set does what `orch secret create --replace` does.
func (c *cluster) set(text string) {
	c.commit(&api.Command{Kind: &api.Command_PutSecret{PutSecret: c.value(text)}})
}

// deploy releases a stack that has the secret's current value as a file. change may be nil.
func (c *cluster) deploy(name string, change func(*api.StackSpec)) {
	digest := c.view().CurrentSecret("", "pw").Digest
	s := &api.StackSpec{
		Name: name, Secrets: []*api.SecretSpec{{Name: "pw", External: true, Digest: digest}},
		Services: []*api.ServiceSpec{{
			Name: "app", Mode: api.ModeReplicated, Replicas: 1,
			Update: &api.RolloutPolicy{Monitor: durationpb.New(5 * time.Second)},
			Task: &api.TaskSpec{
				Runtime: api.RuntimeDocker, Image: "app:1",
				Secrets: []*api.FileRef{{Name: "pw", Path: "/run/secrets/pw", Digest: digest}},
			},
		}},
	}
	if change != nil {
		change(s)
	}
	_, err := c.Apply(s, "run")
	require.NoError(c, err)
}

func scaled(s *api.StackSpec) { s.Services[0].Replicas++ }

// start starts a rotation as the operator ann.
func (c *cluster) start(text string) {
	c.Helper()
	command, err := c.planner.Start(c.view(), c.value(text), "ann", "192.0.2.1")
	require.NoError(c, err)
	c.commit(command)
}

// step lets the leader take the steps that are due, or else lets one second pass. A failover follows each step,
// after which the deposed leader's command arrives once more.
func (c *cluster) step() {
	commands, wake := c.planner.Next(c.view(), c.Now)
	for _, command := range commands {
		c.commit(proto.CloneOf(command))
		require.NoError(c, c.KillLeader())
		_, err := c.Propose(command)
		var refusal *state.Refusal
		require.ErrorAs(c, err, &refusal)
		require.Equal(c, state.Stale, refusal.Kind)
	}
	if len(commands) > 0 {
		return
	}
	require.True(c, wake.After(c.Now), "the loop would never look again")
	require.NoError(c, c.Settle())
	for _, svc := range c.view().Services() {
		for _, t := range c.view().TasksOf(svc.Id) {
			isNew := state.Live(t) && t.Version != svc.StableVersion
			for _, ref := range c.view().Version(svc.Id, t.Version).GetTask().GetSecrets() {
				if isNew && c.breaks[svc.Stack+" "+c.names[ref.Digest]] {
					c.EndTask(t.Id, "wrong password")
				}
			}
		}
	}
	require.NoError(c, c.Advance(time.Second))
}

// until takes steps until the rotation's steps end with this text.
func (c *cluster) until(steps string) {
	c.Helper()
	for i := 0; !strings.HasSuffix(c.steps(), steps); i++ {
		require.True(c, i < 1000 && c.row().Outcome == "", "the steps are %q", c.steps())
		c.step()
	}
}

// steps returns the steps as text: "a2 succeeded, back a3", and "=" for one without a release of its own.
func (c *cluster) steps() string {
	var all []string
	for _, s := range c.row().Steps {
		text := fmt.Sprint(s.Stack, s.Release)
		switch {
		case s.Refused:
			text = s.Stack + " refused,"
		case len(s.Changes) == 0:
			text += "="
		}
		if s.Phase == api.PhaseRollback {
			text = "back " + text
		}
		all = append(all, strings.TrimSpace(text+" "+s.Outcome))
	}
	return strings.Join(all, ", ")
}

// ends runs the rotation to its end, and checks its outcome, its steps, and the current value and that of each stack.
func (c *cluster) ends(outcome, steps, values string) {
	c.Helper()
	for i := 0; c.row().Outcome == ""; i++ {
		require.Less(c, i, 1000, "the steps are %q", c.steps())
		c.step()
	}
	commands, wake := c.planner.Next(c.view(), c.Now)
	require.Empty(c, commands)
	require.Zero(c, wake)
	got := c.names[c.view().CurrentSecret("", "pw").Digest] + ":"
	for _, svc := range c.view().Services() {
		for _, ref := range svc.Spec.Task.Secrets {
			if !svc.Removed {
				got += " " + svc.Stack + "=" + c.names[ref.Digest]
			}
		}
	}
	require.Equal(c, []string{outcome, steps, values}, []string{c.row().Outcome, c.steps(), got})
}

func TestStacksFollowOneAnother(t *testing.T) {
	c := newCluster(t)
	c.start("new")
	c.until("b2")
	require.Equal(t, api.OutcomeSucceeded, c.view().Release("a", 2).Outcome)
	require.EqualValues(t, 1, c.view().Stack("c").Release)
	c.ends("succeeded", "a2 succeeded, b2 succeeded, c2 succeeded", "new: a=new b=new c=new")

	var audit []string
	for _, e := range c.view().Audit(0, 10) {
		audit = append(audit, strings.Join([]string{e.By, e.From, e.Did, e.About, e.Detail}, "; "))
	}
	require.Equal(t, []string{
		"ann; 192.0.2.1; rotate secret pw; stack a; release 2",
		"ann; 192.0.2.1; rotate secret pw; stack b; release 2",
		"ann; 192.0.2.1; rotate secret pw; stack c; release 2",
	}, audit)
	require.Equal(t, "ann", c.view().Release("c", 2).By)

	c.start("new")
	c.ends("succeeded", "a2= succeeded, b2= succeeded, c2= succeeded", "new: a=new b=new c=new")
}

func TestTheFirstStackFails(t *testing.T) {
	c := newCluster(t)
	c.breaks["a new"] = true
	c.start("new")
	c.ends("rolled_back", "a2 rolled_back", "old: a=old b=old c=old")
}

func TestEarlierStacksReturn(t *testing.T) {
	c := newCluster(t)
	c.breaks["c new"] = true
	c.start("new")
	c.ends("rolled_back", "a2 succeeded, b2 succeeded, c2 rolled_back, back b3 succeeded, back a3 succeeded",
		"old: a=old b=old c=old")
}

func TestAStackThatCannotReturnHoldsUpNoOther(t *testing.T) {
	c := newCluster(t)
	c.breaks["c new"], c.breaks["b old"] = true, true
	c.start("new")
	c.ends("failed", "a2 succeeded, b2 succeeded, c2 rolled_back, back b3 rolled_back, back a3 succeeded",
		"old: a=old b=new c=old")
}

func TestAStackThatWaitsForAnOperatorEndsTheRotation(t *testing.T) {
	c := newCluster(t)
	c.deploy("b", func(s *api.StackSpec) { s.Services[0].Update.OnFailure = api.OnFailurePause })
	c.breaks["b new"] = true
	c.start("new")
	c.ends("failed", "a2 succeeded, b3 failed", "new: a=new b=new c=old")
	require.Equal(t, []string{"c"}, c.row().Pending)
}

func TestACurrentValueHasNothingToReturnTo(t *testing.T) {
	c := newCluster(t)
	c.set("new")
	c.breaks["b new"] = true
	c.start("new")
	c.ends("failed", "a2 succeeded, b2 rolled_back", "new: a=new b=old c=old")
	require.Equal(t, []string{"b", "c"}, c.row().Pending)
}

func TestTheValueBecomesCurrentWithoutARelease(t *testing.T) {
	c := newCluster(t)
	c.set("unused")
	c.start("old")
	c.ends("succeeded", "a1= succeeded, b1= succeeded, c1= succeeded", "old: a=old b=old c=old")
}

func TestStacksAreReleasedMeanwhile(t *testing.T) {
	c := newCluster(t)
	c.start("new")
	c.deploy("a", scaled)
	c.deploy("c", scaled)
	c.ends("succeeded", "a2 superseded, a3= succeeded, b2 succeeded, c2= succeeded", "new: a=new b=new c=new")
}

func TestAStackThatGotTheValueElsewhereReturnsToo(t *testing.T) {
	c := newCluster(t)
	c.breaks["b new"] = true
	c.start("new")
	c.deploy("c", scaled)
	c.until("back a3")
	c.deploy("a", scaled)
	c.ends("rolled_back", "a2 succeeded, b2 rolled_back, back c3 succeeded, back a3 superseded, back a4= succeeded",
		"old: a=old b=old c=old")
}

func TestStacksAreStoppedMeanwhile(t *testing.T) {
	c := newCluster(t)
	c.start("new")
	require.NoError(t, c.SetStack("c", api.StackStop))
	c.until("b2")
	c.step()
	require.NoError(t, c.SetStack("b", api.StackStop))
	c.ends("succeeded", "a2 succeeded, b2 superseded, b2= succeeded, c2 succeeded", "new: a=new b=new c=new")
	require.True(t, c.view().Stack("b").Stopped && c.view().Stack("c").Stopped)
}

func TestStacksLeaveMeanwhile(t *testing.T) {
	c := newCluster(t)
	c.start("new")
	require.NoError(t, c.SetStack("a", api.StackRemove))
	c.deploy("c", func(s *api.StackSpec) { s.Secrets, s.Services[0].Task.Secrets = nil, nil })
	c.ends("succeeded", "a2 superseded, b2 succeeded", "new: b=new")
}

// The rotation restores the value itself, as no release is left to do so.
func TestTheEarlierValueReturnsWithoutAStack(t *testing.T) {
	c := newCluster(t)
	c.breaks["b new"] = true
	c.start("new")
	c.until("b2")
	require.NoError(t, c.SetStack("a", api.StackRemove))
	c.ends("rolled_back", "a2 succeeded, b2 rolled_back", "old: b=old c=old")
}

func TestAValueThatIsSetMeanwhileStays(t *testing.T) {
	for name, test := range map[string]struct{ breaks, at, steps, values string }{
		"forward":   {"", "b2", "a2 succeeded, b2 succeeded", "other: a=new b=new c=old"},
		"last step": {"", "c2", "a2 succeeded, b2 succeeded, c2 succeeded", "other: a=new b=new c=new"},
		"failure":   {"b new", "b2", "a2 succeeded, b2 rolled_back", "other: a=new b=old c=old"},
		"back": {
			"c new", "back b3", "a2 succeeded, b2 succeeded, c2 rolled_back, back b3 succeeded",
			"other: a=new b=old c=old",
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			c.breaks[test.breaks] = true
			c.start("new")
			c.until(test.at)
			c.set("other")
			c.ends("superseded", test.steps, test.values)
		})
	}
}

func TestAStepLosesTheRaceWithANewValue(t *testing.T) {
	c := newCluster(t)
	c.start("new")
	c.until("a2 succeeded")
	commands, _ := c.planner.Next(c.view(), c.Now)
	c.set("other")
	_, err := c.Propose(commands[0])
	require.EqualError(t, err, `secret "pw" got another value meanwhile`)
	c.ends("superseded", "a2 succeeded", "other: a=new b=old c=old")
}

func TestASecondRotationTakesOver(t *testing.T) {
	c := newCluster(t)
	c.start("new")
	c.until("b2")
	require.NotNil(t, rotate.InProgress(c.view(), c.value("new")))
	require.Nil(t, rotate.InProgress(c.view(), c.value("newer")))
	c.start("newer")
	require.EqualValues(t, 2, c.row().Number)
	c.ends("succeeded", "a3 succeeded, b3 succeeded, c2 succeeded", "newer: a=newer b=newer c=newer")
	require.Nil(t, rotate.InProgress(c.view(), c.value("newer")))
}

func TestASecondRotationThatFailsUndoesBoth(t *testing.T) {
	c := newCluster(t)
	c.breaks["a newer"] = true
	c.start("new")
	c.until("b2")
	c.start("newer")
	c.ends("rolled_back", "a3 rolled_back, back b3 succeeded, back a4 succeeded", "old: a=old b=old c=old")
}

// inEnv gives the service the secret as an environment variable, which can't be binary.
func inEnv(s *api.StackSpec) {
	task := s.Services[0].Task
	task.Env = map[string]string{"PW": api.SecretPlaceholder("pw", false)}
	task.Secrets[0].Path, task.Secrets[0].ValueOnly = "", true
}

func TestAValueThatOneStackCannotUseStartsNothing(t *testing.T) {
	c := newCluster(t)
	c.deploy("c", inEnv)
	_, err := c.planner.Start(c.view(), c.value("bin\x00"), "ann", "")
	require.ErrorContains(t, err, `secret "pw" is binary`)
}

func TestAReleaseCannotBeBuiltAnyMore(t *testing.T) {
	c := newCluster(t)
	command, err := c.planner.Start(c.view(), c.value("bin\x00"), "ann", "")
	require.NoError(t, err)
	c.deploy("b", inEnv)
	c.commit(command)
	c.ends("failed", "a2 succeeded, b refused, failed", "bin\x00: a=bin\x00 b=old c=old")
	require.Equal(t, []string{"b", "c"}, c.row().Pending)
	require.Contains(t, c.planner.Refusals(c.view(), c.row())["b"], `secret "pw" is binary`)
}

// No release refers to the earlier value here, and it has been retired for more than an hour.
func TestTheEarlierValueIsKeptWhileTheRotationMayReturnToIt(t *testing.T) {
	c := newCluster(t)
	c.set("unused")
	c.breaks["c new"] = true
	c.start("new")
	require.NoError(t, c.Advance(2*time.Hour))
	c.ends("rolled_back", "a2 succeeded, b2 succeeded, c2 rolled_back, back b3 succeeded, back a3 succeeded",
		"unused: a=unused b=unused c=old")
}

func TestARotationIsRemovedWithItsSecret(t *testing.T) {
	c := newCluster(t)
	c.start("new")
	remove := &api.Command{Kind: &api.Command_RemoveSecret{RemoveSecret: &api.RemoveSecret{Id: "/pw"}}}
	_, err := c.Propose(proto.CloneOf(remove))
	require.ErrorContains(t, err, "is in use")
	for _, name := range []string{"a", "b", "c"} {
		require.NoError(t, c.SetStack(name, api.StackRemove))
	}
	require.NoError(t, c.Advance(time.Minute))
	commands, _ := c.planner.Next(c.view(), c.Now)
	c.commit(remove)
	_, err = c.Propose(commands[0])
	require.EqualError(t, err, `no secret "pw"`)
	require.Nil(t, c.row())
}
