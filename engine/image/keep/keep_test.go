package keep_test

import (
	"encoding/hex"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"
	"pgregory.net/rapid"

	"orch/engine/api"
	"orch/engine/image/keep"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/spec"
)

// cluster is a simulated cluster with a stack "s". Its images are named "a", "b" and so on; "bad" never starts.
type cluster struct {
	*simulate.World
	t    require.TestingT
	last string // the image of the newest release that succeeded
	runs int32
}

func newCluster(t require.TestingT) *cluster {
	c := &cluster{World: simtest.New(), t: t}
	require.NoError(t, c.NodeUp(&api.Node{Id: "n", Name: "n", Facts: &api.NodeFacts{Os: "linux", Arch: "amd64"}}))
	c.Break("build:.@bad", "exit 1", -1, -1)
	return c
}

func id(name string) string {
	return "sha256:" + (hex.EncodeToString([]byte(name)) + strings.Repeat("0", 64))[:64]
}

func names(ids []string) string {
	var all []string
	for _, id := range ids {
		name, _ := hex.DecodeString(strings.TrimPrefix(id, "sha256:"))
		all = append(all, strings.TrimRight(string(name), "\x00"))
	}
	return strings.Join(all, " ")
}

func stack(image string, replicas int32) *api.StackSpec {
	return &api.StackSpec{Name: "s", Services: []*api.ServiceSpec{{
		Name: "app", Mode: api.ModeReplicated, Replicas: replicas,
		Update: &api.RolloutPolicy{Monitor: durationpb.New(5 * time.Second)},
		Task: &api.TaskSpec{
			Runtime: api.RuntimeDocker, Image: "build:.@" + image, Build: &api.BuildSpec{Context: "."},
			Images: []*api.PlatformImage{{Platform: "linux/amd64", Id: id(image)}},
		},
	}}}
}

// do carries out a step, and then the leader's loop. A step is an image to deploy, "+IMAGE" to push one, "scale",
// "stop", "remove" or a duration.
func (c *cluster) do(step string) {
	deploy := func(s *api.StackSpec) {
		require.NoError(c.t, c.PushImages(s))
		_, err := c.Apply(s, "run")
		require.NoError(c.t, err)
		require.NoError(c.t, c.Advance(20*time.Minute))
	}
	d, err := time.ParseDuration(step)
	switch {
	case err == nil:
		require.NoError(c.t, c.Advance(d))
	case step[0] == '+':
		row := &api.Image{Stack: "s", Id: id(step[1:])}
		_, err := c.Propose(&api.Command{Kind: &api.Command_PutImage{PutImage: row}})
		require.NoError(c.t, err)
	case step == "scale":
		c.runs++
		deploy(stack(c.last, 2+c.runs%2))
	case step == api.StackStop, step == api.StackRemove:
		require.NoError(c.t, c.SetStack("s", step))
		require.NoError(c.t, c.Advance(time.Minute))
	default:
		if deploy(stack(step, 1)); step != "bad" {
			st := c.State.View().Stack("s")
			require.Equal(c.t, st.Release, st.StableRelease, c.Show())
			c.last = step
		}
	}
	commands, _ := keep.Next(c.State.View(), c.Now)
	for _, command := range commands {
		_, err := c.Propose(command)
		require.NoError(c.t, err)
	}
}

func (c *cluster) stored() (ids []string) {
	for _, image := range c.State.View().Images() {
		ids = append(ids, image.Id)
	}
	return ids
}

func TestKept(t *testing.T) {
	for _, tc := range []struct{ steps, engines, nodes string }{
		{"+a 23h", "a", ""},
		{"+a 24h", "", ""},
		{"+a 23h +a 23h", "a", ""},
		{"a b c 25h", "a b c", "b c"},
		{"a b c scale scale scale", "a b c", "b c"},
		{"a b c bad bad bad", "a b bad c", "b bad c"},
		{"a b bad bad c scale", "a b bad c", "b c"},
		{"a b c stop 25h", "a b c", "b c"},
		{"a b remove", "a b", ""},
		{"a b remove 25h", "", ""},
		// When l began, b was still among the ten versions that had worked.
		{"a b c d e f g h i j k l 25h", "b c d e f g h i j k l", "k l"},
	} {
		t.Run(tc.steps, func(t *testing.T) {
			c := newCluster(t)
			for step := range strings.FieldsSeq(tc.steps) {
				c.do(step)
			}
			require.Equal(t, tc.engines, names(c.stored()))
			kept := keep.OnNodes(c.State.View())
			require.Equal(t, tc.nodes, names(kept.Ids))
			require.Empty(t, kept.Refs)
		})
	}
}

func TestNodesKeepSidecarsAndRegistryImages(t *testing.T) {
	c, s := newCluster(t), stack("a", 0)
	s.Services[0].Task.Sidecars = []*api.Sidecar{{
		Name: "proxy", Start: "before", Restart: "alone",
		Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "nginx:1"},
	}}
	require.NoError(t, c.PushImages(s))
	_, err := c.Apply(s, "run")
	require.NoError(t, err)
	require.Equal(t, []string{"nginx:1"}, keep.OnNodes(c.State.View()).Refs)
}

// The loop leaves what releases name, has nothing more to do until the time that it returns, and does have then.
func TestNextProperties(t *testing.T) {
	steps := rapid.SampledFrom(strings.Fields("a b c scale +a +x +y 1h 13h"))
	rapid.Check(t, func(t *rapid.T) {
		c := newCluster(t)
		c.do("a")
		for _, step := range rapid.SliceOfN(steps, 1, 14).Draw(t, "steps") {
			c.do(step)
			v := c.State.View()
			for id := range v.NamedImages("s") {
				require.Contains(t, c.stored(), id)
			}
			require.Subset(t, c.stored(), keep.OnNodes(v).Ids)
			commands, wake := keep.Next(v, c.Now)
			require.Empty(t, commands)
			if wake.IsZero() {
				require.Len(t, c.stored(), len(v.NamedImages("s")))
				continue
			}
			early, _ := keep.Next(v, wake.Add(-time.Nanosecond))
			due, _ := keep.Next(v, wake)
			require.Empty(t, early)
			require.NotEmpty(t, due)
		}
	})
}

// What a stack runs and what its next rollback needs outlast a prune of old releases.
func TestPruningOldReleases(t *testing.T) {
	for steps, want := range map[string]string{
		"a b c d":                 "c d",
		"a b c scale scale scale": "b c",
		"a b c bad bad":           "b c",
		"a b c +x stop":           "b c x",
	} {
		t.Run(steps, func(t *testing.T) {
			c := newCluster(t)
			for step := range strings.FieldsSeq(steps) {
				c.do(step)
			}
			v := c.State.View()
			for i, reason := range keep.Reasons(v, c.Now, v.Images()...) {
				if reason == api.KeptForHistory || reason == api.KeptForUse {
					remove := keep.Remove(v.Images()[i])
					_, err := c.Propose(remove)
					require.ErrorContains(t, err, "uses image")
					remove.GetRemoveImage().OldReleases = true
					_, err = c.Propose(remove)
					require.Equal(t, reason == api.KeptForUse, err != nil, err)
				}
			}
			require.Equal(t, want, names(c.stored()))
		})
	}
}

// A release that supersedes a rollback returns to that one's target if it fails, even after a service has come through.
func TestAReleaseInProgressKeepsWhatItWouldReturnTo(t *testing.T) {
	c := newCluster(t)
	for _, step := range []string{"a", "b", "c"} {
		c.do(step)
	}
	c.Hold("s/app", api.TaskState_TASK_STATE_RUNNING)
	first := c.State.View().Release("s", 1).Spec
	_, err := c.Propose(&api.Command{Kind: &api.Command_PutRelease{PutRelease: &api.PutRelease{
		Release:  &api.Release{Stack: "s", Spec: first, Repeats: 1, Pace: api.PacePolicy},
		Versions: map[string]string{"app": spec.Version(first.Services[0].Task)}, BaseRelease: 3,
	}}})
	require.NoError(t, err)
	next, late := stack("d", 1), stack("bad", 1).Services[0]
	late.Name, next.Services = "late", append(next.Services, late)
	c.Hold("s/late", api.TaskState_TASK_STATE_PREPARING)
	require.NoError(t, c.PushImages(next))
	_, err = c.Apply(next, "run")
	require.NoError(t, err)
	c.EndHold("s/app")
	c.do("1m")
	before := c.State.View()
	c.EndHold("s/late")
	c.do("20m")
	require.Equal(t, id("a"), c.State.View().Service("s/app").Spec.Task.Images[0].Id)
	require.Equal(t, []string{api.KeptForUse}, keep.Reasons(before, c.Now, before.Image("s", id("a"))))
}
