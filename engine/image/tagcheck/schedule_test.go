package tagcheck_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/image/tagcheck"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/spec"
	"orch/engine/state"
)

const day = 24 * time.Hour

// cluster is a simulated cluster with an amd64 and an arm64 node, and the registries that they see.
type cluster struct {
	*simulate.World
	t        *testing.T
	schedule tagcheck.Schedule
	tags     map[string]string            // digests by tag
	indexes  map[string]map[string]string // platforms by digest
	created  time.Time                    // the date of all images
	refusal  *api.TagAnswer               // of Docker Hub
	noNode   error
	requests map[string]int // by kind
	writes   int
}

func newCluster(t *testing.T, w *simulate.World) *cluster {
	for _, arch := range []string{"amd64", "arm64"} {
		require.NoError(t, w.NodeUp(&api.Node{Id: arch, Facts: &api.NodeFacts{Os: "linux", Arch: arch}}))
	}
	c := &cluster{
		World: w, t: t, tags: map[string]string{}, indexes: map[string]map[string]string{}, requests: map[string]int{},
	}
	c.push("app:1", "a", "amd64=1 arm64=1 s390x=1")
	return c
}

func digest(letter string) string { return "sha256:" + strings.Repeat(letter, 64) }

func (c *cluster) push(tag, letter, manifests string) {
	c.tags[tag] = digest(letter)
	c.indexes[digest(letter)] = map[string]string{}
	for manifest := range strings.FieldsSeq(manifests) {
		arch, version, _ := strings.Cut(manifest, "=")
		c.indexes[digest(letter)]["linux/"+arch] = version
	}
}

func (c *cluster) deployTask(stack string, task *api.TaskSpec) {
	task.Runtime = api.RuntimeDocker
	web := &api.ServiceSpec{
		Name: "web", Mode: api.ModeGlobal, Task: task, Update: &api.RolloutPolicy{Monitor: durationpb.New(time.Second)},
	}
	s := &api.StackSpec{Name: stack, Services: []*api.ServiceSpec{web}}
	require.NoError(c.t, c.PushImages(s))
	_, err := c.Apply(s, "run")
	require.NoError(c.t, err)
	c.pass(30 * time.Second)
	c.pass(0)
}

func (c *cluster) deploy(stack, tag, letter string) {
	c.deployTask(stack, &api.TaskSpec{Image: tag + "@" + digest(letter)})
}

func (c *cluster) ask(q tagcheck.Query) (*api.TagAnswer, error) {
	if c.noNode != nil {
		return nil, c.noNode
	}
	if q.Kind == api.TagCreated {
		return &api.TagAnswer{CreatedAt: timestamppb.New(c.created)}, nil
	}
	c.requests[q.Kind]++
	tag, exact, _ := strings.Cut(strings.TrimPrefix(q.Image, "docker.io/library/"), "@")
	if c.refusal != nil && !strings.Contains(tag, "/") {
		return c.refusal, nil
	}
	if q.Kind == api.TagHead && exact != "" {
		return &api.TagAnswer{Digest: exact, Absent: c.indexes[exact] == nil}, nil
	}
	if q.Kind == api.TagHead {
		return &api.TagAnswer{Digest: c.tags[tag], Absent: c.tags[tag] == ""}, nil
	}
	return &api.TagAnswer{Platforms: c.indexes[exact], Absent: c.indexes[exact] == nil}, nil
}

func (c *cluster) pass(d time.Duration) {
	propose := func(command *api.Command) error {
		c.writes++
		_, err := c.Propose(command)
		return err
	}
	end := c.Now.Add(d)
	for {
		wake, err := c.schedule.RunDue(c.State.View, propose, c.ask, c.Now)
		require.NoError(c.t, err)
		if wake.IsZero() || wake.After(end) {
			require.NoError(c.t, c.Advance(end.Sub(c.Now)))
			return
		}
		require.NoError(c.t, c.Advance(wake.Sub(c.Now)))
	}
}

// requireCost checks what has happened since its last call.
func (c *cluster) requireCost(heads, pulls, writes int) {
	c.t.Helper()
	cost := []int{c.requests[api.TagHead], c.requests[api.TagPlatforms], c.writes}
	require.Equal(c.t, []int{heads, pulls, writes}, cost)
	clear(c.requests)
	c.writes = 0
}

func (c *cluster) requireState(stack, want, reason string) *api.ImageStanding {
	c.t.Helper()
	all := c.schedule.Standings(c.State.View(), stack)
	require.Len(c.t, all, 1)
	require.Equal(c.t, want, all[0].State, all[0].Reason)
	require.Contains(c.t, all[0].Reason, reason)
	require.Equal(c.t, reason == "", all[0].Reason == "", all[0].Reason)
	return all[0]
}

func (c *cluster) set(s *api.SetCluster) {
	_, err := c.Propose(&api.Command{Kind: &api.Command_SetCluster{SetCluster: s}})
	require.NoError(c.t, err)
}

func TestOnlyHeadUntilATagHasMoved(t *testing.T) {
	c := newCluster(t, simtest.New())
	c.deploy("blog", "app:1", "a")
	c.requireState("blog", api.ImageUnchecked, "still to come")
	c.deploy("shop", "docker.io/library/app:1", "a")
	c.pass(day - time.Hour)
	c.requireCost(4, 0, 0)
	c.requireState("shop", api.ImageCurrent, "")

	c.push("app:1", "b", "amd64=2 arm64=2")
	c.pass(day)
	c.requireCost(8, 2, 1)
	first := c.requireState("shop", api.ImageOutdated, "")
	c.push("app:1", "c", "amd64=3 arm64=3")
	c.schedule = tagcheck.Schedule{} // another engine leads
	c.requireState("shop", api.ImageOutdated, "")
	c.pass(time.Hour)
	c.requireCost(2, 1, 1)
	second := c.requireState("shop", api.ImageOutdated, "")
	require.Equal(t, first.OutdatedSince.AsTime(), second.OutdatedSince.AsTime())
	require.Equal(t, digest("c"), second.NewerDigest)

	c.deploy("shop", "app:1", "c")
	c.requireState("shop", api.ImageCurrent, "")
	c.deploy("blog", "app:1", "c")
	require.Empty(t, c.State.View().Tags())
	c.requireCost(0, 0, 1)
}

func TestOnlyThePlatformsOfNodesCount(t *testing.T) {
	c := newCluster(t, simtest.New())
	c.deploy("shop", "app:1", "a")
	c.push("app:1", "b", "amd64=1 arm64=1 s390x=2")
	c.pass(day)
	c.requireState("shop", api.ImageCurrent, "")
	c.requireCost(8, 2, 1)

	c.push("app:1", "c", "amd64=2")
	c.pass(day)
	c.requireState("shop", api.ImageCurrent, "not for linux/arm64")
	completed := c.Now
	c.push("app:1", "d", "amd64=2 arm64=2")
	c.pass(day)
	require.True(t, c.requireState("shop", api.ImageOutdated, "").OutdatedSince.AsTime().After(completed))
}

func TestAnImageThatTheRegistryHasDeletedIsOutdated(t *testing.T) {
	c := newCluster(t, simtest.New())
	c.deploy("shop", "app:1", "0")
	c.pass(day)
	c.requireState("shop", api.ImageOutdated, "")
	c.requireCost(8, 2, 1)
}

func TestChecksNoticeThatARunningImageIsGone(t *testing.T) {
	c := newCluster(t, simtest.New())
	c.deploy("shop", "app:1", "a")
	c.push("app:1", "b", "amd64=2 arm64=2")
	c.deploy("blog", "app:1", "b")
	c.pass(day)
	require.False(t, c.requireState("shop", api.ImageOutdated, "").Gone)

	index := c.indexes[digest("a")]
	delete(c.indexes, digest("a"))
	c.pass(day)
	require.True(t, c.requireState("shop", api.ImageOutdated, "").Gone)
	require.False(t, c.requireState("blog", api.ImageCurrent, "").Gone)

	c.refusal = &api.TagAnswer{Problem: "503"}
	c.pass(day)
	require.True(t, c.requireState("shop", api.ImageOutdated, "").Gone, "a check that fails changes nothing")

	c.refusal = nil
	c.indexes[digest("a")] = index
	c.pass(day)
	require.False(t, c.requireState("shop", api.ImageOutdated, "").Gone)

	clear(c.tags)
	clear(c.indexes)
	c.pass(day)
	require.True(t, c.requireState("blog", api.ImageUnchecked, "no longer has the tag").Gone)
}

func TestAnImageThatNoCheckHasCoveredIsCheckedSoon(t *testing.T) {
	c := newCluster(t, simtest.New())
	c.deploy("shop", "app:1", "a")
	c.pass(time.Hour)
	c.push("app:1", "b", "amd64=2 arm64=2")
	c.deploy("blog", "app:1", "b")
	c.requireState("blog", api.ImageUnchecked, "still to come")
	c.pass(time.Minute)
	c.requireState("blog", api.ImageCurrent, "")
	c.requireState("shop", api.ImageOutdated, "")
}

func TestAnImageThatIsDeployedDuringACheckIsNotOutdated(t *testing.T) {
	c := newCluster(t, simtest.New())
	c.deploy("shop", "app:1", "a")
	checks, _ := c.schedule.Start(c.State.View(), c.Now.Add(time.Minute))
	result := checks[0].Run(c.ask)
	c.push("app:1", "b", "amd64=2 arm64=2")
	c.deploy("shop", "app:1", "b")
	require.Nil(t, c.schedule.Finish(c.State.View(), result, c.Now))
	c.requireState("shop", api.ImageUnchecked, "still to come")
	c.pass(time.Minute)
	c.requireState("shop", api.ImageCurrent, "")
}

func TestARollbackKeepsTheFirstSight(t *testing.T) {
	c := newCluster(t, simtest.New())
	c.deploy("shop", "app:1", "a")
	c.push("app:1", "b", "amd64=2 arm64=2")
	c.pass(day)
	since := c.requireState("shop", api.ImageOutdated, "").OutdatedSince
	c.Break("app:1@"+digest("b"), "exit 1", -1, -1)
	c.deploy("shop", "app:1", "b")
	c.pass(day)
	require.Equal(t, since.AsTime(), c.requireState("shop", api.ImageOutdated, "").OutdatedSince.AsTime())
}

func TestAFailureIsWrittenOnce(t *testing.T) {
	c := newCluster(t, simtest.New())
	c.deploy("shop", "app:1", "a")
	c.noNode = errors.New("no node is up")
	c.pass(4 * day)
	c.requireCost(0, 0, 0)
	require.Nil(t, c.requireState("shop", api.ImageUnchecked, "no node is up").FailingSince)

	c.noNode = nil
	c.refusal = &api.TagAnswer{Problem: "401"}
	began := c.Now
	c.pass(day)
	c.refusal = &api.TagAnswer{Problem: "503"}
	c.pass(day)
	c.requireCost(8, 0, 1)
	failing := c.requireState("shop", api.ImageUnchecked, "the last check failed: 503")
	require.WithinDuration(t, began, failing.FailingSince.AsTime(), time.Minute)

	c.refusal = nil
	c.pass(day)
	c.requireCost(4, 0, 1)
	require.Nil(t, c.requireState("shop", api.ImageCurrent, "").FailingSince)
	require.Empty(t, c.State.View().Tags())

	delete(c.tags, "app:1")
	c.pass(day)
	c.requireState("shop", api.ImageUnchecked, "no longer has the tag")
}

func TestA429HoldsForTheWholeRegistry(t *testing.T) {
	c := newCluster(t, simtest.New())
	c.refusal = &api.TagAnswer{Problem: "429", RetryAfter: durationpb.New(10 * time.Hour)}
	for stack, tag := range map[string]string{"a": "app:1", "b": "app:2", "c": "ghcr.io/o/app:1"} {
		c.tags[tag] = digest("a")
		c.deploy(stack, tag, "a")
	}
	c.pass(time.Hour)
	c.requireCost(2, 0, 1)
	c.requireState("c", api.ImageCurrent, "")

	c.schedule = tagcheck.Schedule{} // the next leader honours it too
	c.refusal = nil
	c.pass(5 * time.Hour)
	c.requireCost(1, 0, 0)
	c.pass(5 * time.Hour)
	c.requireState("a", api.ImageCurrent, "")
	c.requireState("b", api.ImageCurrent, "")
}

func TestClustersThatCheckNothing(t *testing.T) {
	for reason, setting := range map[string]*api.SetCluster{
		"are off":   {TagCheckInterval: durationpb.New(0)},
		"rehearsal": {Lineage: &api.Lineage{Rehearsal: true}},
	} {
		c := newCluster(t, simtest.New())
		c.deploy("shop", "app:1", "0")
		c.pass(time.Hour)
		c.set(setting)
		c.pass(day)
		c.requireCost(2, 2, 2)
		require.Empty(t, c.State.View().Tags())
		c.requireState("shop", api.ImageUnchecked, reason)
	}

	c := newCluster(t, simulate.NewOlder(state.KeepsTags-1))
	c.deploy("shop", "app:1", "0")
	c.pass(day)
	c.requireCost(0, 0, 0)
	c.requireState("shop", api.ImageUnchecked, "too old")
}

func TestImagesThatFollowNoTag(t *testing.T) {
	c := newCluster(t, simtest.New())
	c.deployTask("bare", &api.TaskSpec{Image: "app:1"})
	c.deployTask("local", &api.TaskSpec{Image: "app:1", Pull: api.PullNever})
	c.deployTask("built", &api.TaskSpec{
		Image: "build:web", Build: &api.BuildSpec{Context: "web"},
		Images: []*api.PlatformImage{{Platform: "linux/amd64", Id: digest("1")}},
	})
	c.pass(day)
	c.requireCost(0, 0, 0)
	c.requireState("bare", api.ImageUnchecked, "without a digest")
	c.requireState("local", api.ImageUnchecked, "never pulled")
	built := c.requireState("built", api.ImageBuilt, "")
	require.WithinDuration(t, c.Now.Add(-day), built.CreatedAt.AsTime(), time.Hour)
}

func TestImplausibleDatesAreReplacedByTheDeployment(t *testing.T) {
	deployed := simulate.Epoch
	for own, want := range map[time.Time]time.Time{
		deployed.Add(-300 * day): deployed.Add(-300 * day), deployed.Add(300 * day): deployed,
		time.Unix(0, 0): deployed, time.Date(1980, 1, 1, 0, 0, 1, 0, time.UTC): deployed,
	} {
		c := newCluster(t, simtest.New())
		c.created = own
		c.deploy("shop", "app:1", "a")
		c.pass(time.Hour)
		require.Equal(t, want, c.requireState("shop", api.ImageCurrent, "").CreatedAt.AsTime())
	}
}

func TestADigestInThePlaybookIsNotChecked(t *testing.T) {
	c := newCluster(t, simtest.New())
	task := &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "app:1@" + digest("0")}
	s := &api.StackSpec{Name: "shop", Services: []*api.ServiceSpec{{Name: "web", Mode: api.ModeGlobal, Task: task}}}
	_, err := c.ApplySource(simulate.Source{Spec: s, ParamsJSON: `{"image": "` + task.Image + `"}`}, "run")
	require.NoError(t, err)
	require.NoError(t, c.Settle())
	c.pass(day)
	c.requireCost(0, 0, 0)
	c.requireState("shop", api.ImagePinned, "")
}

func TestAConfinedStackNeedsTheGrantForItsRegistry(t *testing.T) {
	c := newCluster(t, simtest.New())
	commit := func(command *api.Command) {
		_, err := c.Propose(command)
		require.NoError(t, err)
		require.NoError(t, c.Settle())
	}
	allow := func(grants ...string) {
		epoch := c.State.View().Allowance("team").GetEpoch()
		put := &api.PutAllowances{
			Allowances: []*api.Allowance{{Holder: "team", Grants: grants, Epoch: epoch}},
			Recorded:   !c.State.View().Cluster().GetGrantsRecorded(),
		}
		put.RegistriesRecorded = !c.State.View().Cluster().GetRegistriesRecorded()
		commit(&api.Command{Kind: &api.Command_PutAllowances{PutAllowances: put}})
	}
	team := &api.Operator{Name: "team", Role: api.RoleDeploy, KeyDigest: "key", Stacks: []string{"shop"}}
	commit(&api.Command{Kind: &api.Command_PutOperator{PutOperator: team}})
	allow("registry:registry.test")
	c.tags["registry.test/app:1"] = digest("a")
	c.deploy("shop", "registry.test/app:1", "a")
	s := c.State.View().Release("shop", 1).Spec
	commit(&api.Command{Kind: &api.Command_PutRelease{PutRelease: &api.PutRelease{
		Release: &api.Release{Stack: "shop", Spec: s, ConfinedTo: "team"}, BaseRelease: 1,
		Versions: map[string]string{"web": spec.Version(s.Services[0].Task)},
	}}})
	c.pass(time.Hour)
	c.requireCost(1, 0, 0)

	allow()
	c.pass(day)
	c.requireCost(0, 0, 0)
	c.requireState("shop", api.ImageUnchecked, "`orch operator allow team registry:registry.test`")
}
