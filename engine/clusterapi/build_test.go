package clusterapi_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/clusterapi"
	"orch/engine/control/status"
	"orch/engine/simulate/simtest"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

const amd64, arm64 = "linux/amd64", "linux/arm64"

// shop is a desk with an amd64 node a, an arm64 node b, and a playbook whose service web has a build.
type shop struct {
	*desk
	clusterapi.Images
	web  *api.ServiceSpec
	lost string // the id of an image that no engine or node has
}

func newShop(t *testing.T) *shop {
	d := &desk{T: t, world: simtest.New()}
	s := &shop{desk: d, web: &api.ServiceSpec{Name: "web", Mode: api.ModeReplicated, Replicas: 2, Task: &api.TaskSpec{
		Runtime: api.RuntimeDocker, Image: "build:.", Build: &api.BuildSpec{Context: "."}, Pull: api.PullAlways,
	}}}
	d.Server = &clusterapi.Server{
		Store: d, Watch: func() clusterapi.Watcher { return d }, Evaluator: s, Nodes: d, Strategy: d.world.Strategy,
		Images: s,
	}
	for name, arch := range map[string]string{"a": "amd64", "b": "arm64"} {
		require.NoError(t, d.world.NodeUp(&api.Node{Id: name, Facts: &api.NodeFacts{Os: "linux", Arch: arch}}))
	}
	return s
}

func (s *shop) Evaluate(context.Context, *api.Bundle, string) (*api.StackSpec, []string, error) {
	return &api.StackSpec{Name: "s", Services: []*api.ServiceSpec{proto.CloneOf(s.web)}}, nil, nil
}

func (s *shop) Available(_ context.Context, images []*api.Image) error {
	for _, image := range images {
		if image.Id == s.lost {
			return connect.NewError(connect.CodeFailedPrecondition, errors.New("the image is lost"))
		}
	}
	return nil
}

func (s *shop) push(stack, digit, platform, source string) *api.PlatformImage {
	row := &api.Image{Stack: stack, Id: "sha256:" + strings.Repeat(digit, 64), Platform: platform}
	row.Sources = []string{source}
	require.NoError(s, s.world.Advance(time.Minute))
	_, err := s.world.Propose(&api.Command{Kind: &api.Command_PutImage{PutImage: row}})
	require.NoError(s, err)
	return &api.PlatformImage{Platform: platform, Id: row.Id}
}

func (s *shop) table(images ...*api.PlatformImage) []*api.BuiltImages {
	return []*api.BuiltImages{{Key: spec.BuildKey(s.web.Task.Build), Images: images}}
}

func (s *shop) run(images ...*api.PlatformImage) *api.ApplyResponse {
	r := s.apply(&api.ApplyRequest{Builds: s.table(images...)})
	require.NoError(s, s.world.Advance(time.Hour))
	return r
}

func (s *shop) find(source string) *api.FoundImages {
	stack, _, _ := s.Evaluate(s.Context(), nil, "")
	r, err := s.FindImages(s.Context(), connect.NewRequest(&api.FindImagesRequest{
		Spec: stack, Sources: map[string]string{spec.BuildKey(s.web.Task.Build): source},
	}))
	require.NoError(s, err)
	return r.Msg.Builds[0]
}

func TestFindImages(t *testing.T) {
	s := newShop(t)
	require.NoError(t, s.world.NodeDown("b"))
	require.Equal(t, []string{amd64, arm64}, s.find("").Platforms)
	s.web.Placement = &api.Placement{Constraints: []string{"node.hostname == a"}}
	require.Equal(t, []string{amd64}, s.find("").Platforms)

	older, newer := s.push("s", "2", amd64, "src"), s.push("s", "1", amd64, "src")
	s.push("other", "3", arm64, "src")
	require.Empty(t, s.find("changed").Images)
	require.Len(t, s.find("src").Images, 1)
	require.Equal(t, newer.Id, s.find("src").Images[0].Id)
	s.run(older)
	require.Equal(t, older.Id, s.find("src").Images[0].Id, "the stack runs it")
	s.lost = older.Id
	require.Empty(t, s.find("src").Images, "it has to be built again")
}

func TestBadTablesOfBuildsChangeNothing(t *testing.T) {
	s := newShop(t)
	own, unbuilt := s.push("s", "1", amd64, "src"), s.table()
	unbuilt[0].Unbuilt = []string{amd64}
	for want, builds := range map[string][]*api.BuiltImages{
		"a current `orch run`":     nil,
		"has no image for build:.": s.table(),
		"isn't built yet":          unbuilt,
		"has no image unbuilt":     s.table(&api.PlatformImage{Platform: amd64, Id: "unbuilt"}),
		"has no image sha256:2":    s.table(s.push("other", "2", amd64, "src")),
		"is for linux/amd64":       s.table(&api.PlatformImage{Platform: arm64, Id: own.Id}),
		"two images":               s.table(own, own),
	} {
		_, err := s.Apply(t.Context(), connect.NewRequest(&api.ApplyRequest{Bundle: &api.Bundle{}, Builds: builds}))
		require.ErrorContains(t, err, want)
	}
	require.Nil(t, s.View().Stack("s"))
}

func TestPlansNeedNoImages(t *testing.T) {
	s := newShop(t)
	plan := func(builds []*api.BuiltImages) *api.Plan {
		r, err := s.Plan(t.Context(), connect.NewRequest(&api.PlanRequest{Bundle: &api.Bundle{}, Builds: builds}))
		require.NoError(t, err)
		return r.Msg.Plan
	}
	require.Equal(t, []string{amd64, arm64}, plan(nil).Builds[0].Unbuilt)
	s.run(s.push("s", "1", amd64, "src"))
	require.Empty(t, plan(nil).Changes)
	require.Contains(t, strings.Join(plan(nil).Warnings, "\n"), "assumes that the source of build:. is unchanged")

	changed := s.table()
	changed[0].Unbuilt = []string{amd64}
	p := plan(changed)
	require.Equal(t, api.EffectRollout, p.Changes[0].Effect)
	require.Equal(t, api.OutcomeSucceeded, p.Rollouts[0].Outcome)
	require.Len(t, s.View().Images(), 1)
}

func TestAmendmentsKeepTheImagesOfABuild(t *testing.T) {
	s, ctx := newShop(t), t.Context()
	first := s.push("s", "1", amd64, "one")
	require.Empty(t, s.run(first).Images, "no tag is resolved")
	require.False(t, s.run(first).Changed)
	s.run(s.push("s", "2", amd64, "two"))

	s.lost = first.Id
	_, err := s.RollbackStack(ctx, connect.NewRequest(&api.RollbackStackRequest{Stack: "s"}))
	require.ErrorContains(t, err, "the image is lost")
	_, err = s.RollbackService(ctx, connect.NewRequest(&api.RollbackServiceRequest{Service: "s/web"}))
	require.Equal(t, connect.CodeFailedPrecondition, connect.CodeOf(err))
	require.EqualValues(t, 2, s.View().Stack("s").Release)
	s.lost = ""
	_, err = s.RollbackStack(ctx, connect.NewRequest(&api.RollbackStackRequest{Stack: "s"}))
	require.NoError(t, err)
	_, err = s.RestartService(ctx, connect.NewRequest(&api.RestartServiceRequest{Service: "s/web"}))
	require.NoError(t, err)
	_, err = s.ScaleService(ctx, connect.NewRequest(&api.ScaleServiceRequest{Service: "s/web", Replicas: 3}))
	require.NoError(t, err)

	set := func(path, value string) error {
		_, err := s.UpdateService(ctx, connect.NewRequest(&api.UpdateServiceRequest{
			Service: "s/web", Fields: []*api.FieldChange{{Path: path, New: value}},
		}))
		return err
	}
	require.NoError(t, set("task.env[A]", "1"))
	s.runs("web", "build:.@111111111111")
	require.ErrorContains(t, set("task.build.target", "dev"), "change the playbook")
	require.ErrorContains(t, set("task.image", "build:.@222222222222"), "names a build")
	s.tags = map[string]*api.ImageDigest{"app:1": {Digest: "sha256:1"}}
	require.NoError(t, set("task.image", "app:1"))
	s.runs("web", "app:1@sha256:1")
	require.Nil(t, s.View().Service("s/web").Spec.Task.Build)
}

func TestTasksRunOnlyOnPlatformsWithAnImage(t *testing.T) {
	for _, mode := range []string{api.ModeReplicated, api.ModeGlobal} {
		s := newShop(t)
		if s.web.Mode = mode; mode == api.ModeGlobal {
			s.web.Replicas = 0
		}
		s.run(s.push("s", "1", arm64, "src"))
		require.Equal(t, api.OutcomeSucceeded, s.View().Release("s", 1).Outcome)
		require.NotEmpty(t, s.View().TasksOn("b"))
		require.Empty(t, s.View().TasksOn("a"))
		if mode == api.ModeGlobal {
			is := status.Service(s.View(), s.View().Service("s/web"), s.world.Now)
			require.EqualValues(t, 1, is.Want)
			require.Contains(t, is.Warning, "skips node a, as no image was built for linux/amd64")
			continue
		}
		require.NoError(t, s.world.NodeDown("b"))
		require.NoError(t, s.world.Advance(time.Hour))
		var reasons string
		for _, task := range s.View().TasksOf("s/web") {
			reasons += phrase.Text(task.Wait.GetReasonPhrase())
		}
		require.Contains(t, reasons, "1 node is linux/amd64, for which no image was built")
	}
}

func TestCachesAreNoChange(t *testing.T) {
	s := newShop(t)
	s.web.Task.Build.CacheTo = []string{"cache:main"}
	s.run(s.push("s", "1", amd64, "src"))
	s.web.Task.Build = &api.BuildSpec{Context: ".", CacheFrom: []string{"cache:branch"}}
	r, err := s.Plan(t.Context(), connect.NewRequest(&api.PlanRequest{Bundle: &api.Bundle{}}))
	require.NoError(t, err)
	require.Empty(t, r.Msg.Plan.Changes)
}

// Of several images of a source, another stack is offered the one that runs, not the newest.
func TestTheTestedImageIsOffered(t *testing.T) {
	s := newShop(t)
	tested := s.push("s", "1", amd64, "src")
	s.run(tested)
	s.push("s", "2", amd64, "src")
	r, err := s.FindImages(t.Context(), connect.NewRequest(&api.FindImagesRequest{
		Spec:    &api.StackSpec{Name: "live", Services: []*api.ServiceSpec{s.web}},
		Sources: map[string]string{spec.BuildKey(s.web.Task.Build): "src"}, From: "s",
	}))
	require.NoError(t, err)
	require.Equal(t, tested.Id, r.Msg.Builds[0].Offered[0].Id)
}

// A return to an earlier source, as after `git revert`, doesn't bring back the rebuild that the stack went back from.
func TestARejectedImageComesLast(t *testing.T) {
	for _, fails := range []bool{true, false} {
		s := newShop(t)
		good, bad := s.push("s", "1", amd64, "src"), s.push("s", "2", amd64, "src")
		s.run(good)
		if fails {
			s.world.Break("build:.@222222222222", "exit 1", -1, -1)
		}
		if s.run(bad); !fails {
			_, err := s.RollbackStack(t.Context(), connect.NewRequest(&api.RollbackStackRequest{Stack: "s"}))
			require.NoError(t, err)
			require.NoError(t, s.world.Advance(time.Hour))
		}
		s.run(s.push("s", "3", amd64, "other"))
		require.Equal(t, good.Id, s.find("src").Images[0].Id)

		rebuilt := s.push("s", "4", amd64, "src")
		require.Equal(t, rebuilt.Id, s.find("src").Images[0].Id, "the stack has asked for it")
		r, err := s.FindImages(t.Context(), connect.NewRequest(&api.FindImagesRequest{
			Spec:    &api.StackSpec{Name: "live", Services: []*api.ServiceSpec{s.web}},
			Sources: map[string]string{spec.BuildKey(s.web.Task.Build): "src"}, From: "s",
		}))
		require.NoError(t, err)
		require.Equal(t, good.Id, r.Msg.Builds[0].Offered[0].Id)
	}
}

// An image that was taken on request, as for a plan that was then discarded, isn't found until a release names it.
func TestAnImageThatWasOnlyTaken(t *testing.T) {
	s := newShop(t)
	image := s.push("preview", "1", amd64, "src")
	row := proto.CloneOf(s.View().Image("preview", image.Id))
	row.Stack, row.TakenFrom, row.Pushers = "s", "preview", []*api.ImagePusher{{Stacks: []string{"preview"}}}
	_, err := s.world.Propose(&api.Command{Kind: &api.Command_PutImage{PutImage: row}})
	require.NoError(t, err)
	require.Empty(t, s.find("src").Images)
	require.Contains(t, strings.Join(s.run(image).Warnings, " "), "no release of stack preview has succeeded with it")
	require.Len(t, s.find("src").Images, 1)
	require.Empty(t, s.run(image).Warnings)
}
