package clusterapi_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/image/tags"
	"orch/engine/spec"
)

// refreshDesk runs the stack s, whose services db and check have the tag db:1, and whose web has web:1.
type refreshDesk struct {
	confinedDesk
	playbook  *api.StackSpec
	platforms map[string]map[string]string // by image; nodes can't tell those of others
}

func newRefreshDesk(t *testing.T) *refreshDesk {
	d := &refreshDesk{confinedDesk: newConfinedDesk(t), platforms: map[string]map[string]string{}}
	d.Nodes = d
	d.playbook = stackOf("s", container("check"), container("db"), container("web"))
	d.playbook.Services[0].Task.Image = "db:1"
	for _, svc := range d.playbook.Services {
		svc.Update = &api.RolloutPolicy{Monitor: durationpb.New(time.Second), OnFailure: api.OnFailureRollback}
	}
	d.push("db:1", 1)
	d.push("web:1", 1)
	return d
}

func (d *refreshDesk) Ask(ctx context.Context, node string, ask *api.Ask) (*api.Answer, error) {
	if q := ask.GetTag(); q != nil {
		return &api.Answer{Tag: &api.TagAnswer{Platforms: d.platforms[q.Image]}}, nil
	}
	// Like a real node, it takes its own copy of a deleted tag for a local image, unless it always has to pull.
	if q := ask.GetImage(); q != nil && d.tags[q.Image].GetAbsent() && q.Pull != api.PullAlways {
		return &api.Answer{Image: &api.ImageDigest{Local: true}}, nil
	}
	return d.desk.Ask(ctx, node, ask)
}

func (d *refreshDesk) push(tag string, n int) {
	d.tags[tag] = &api.ImageDigest{Digest: fmt.Sprint("sha256:", n)}
}

func (d *refreshDesk) settle() { require.NoError(d, d.world.Advance(time.Minute)) }

// redeploy deploys the playbook as a client does that wants to be asked about reverts.
func (d *refreshDesk) redeploy() *api.ApplyResponse {
	d.stack = proto.CloneOf(d.playbook)
	defer d.settle()
	return d.apply(&api.ApplyRequest{Confirm: true})
}

func (d *refreshDesk) tryRefresh(r *api.RefreshStackRequest) (*api.ApplyResponse, error) {
	r.Stack = "s"
	response, err := d.RefreshStack(d.Context(), connect.NewRequest(r))
	if err != nil {
		return nil, err
	}
	d.settle()
	return response.Msg, nil
}

func (d *refreshDesk) refresh(services ...string) *api.ApplyResponse {
	d.Helper()
	r, err := d.tryRefresh(&api.RefreshStackRequest{Services: services})
	require.NoError(d, err)
	return r
}

func (d *refreshDesk) scale(service string, replicas int32) {
	request := &api.ScaleServiceRequest{Service: "s/" + service, Replicas: replicas}
	require.NoError(d, errorOf(d.ScaleService(d.Context(), connect.NewRequest(request))))
	d.settle()
}

func TestADeploymentKeepsRefreshedImages(t *testing.T) {
	d := newRefreshDesk(t)
	d.redeploy()
	require.False(t, d.refresh().Changed, "no tag has moved")

	d.push("db:1", 2)
	d.push("web:1", 2)
	require.True(t, d.refresh("db").Changed)
	d.runs("db", "db:1@sha256:2")
	d.runs("check", "db:1@sha256:2")
	d.runs("web", "web:1@sha256:1")
	release := d.View().Release("s", 2)
	require.Equal(t, []string{"check, db"}, release.CausePhrase.Args)
	require.NotNil(t, release.Refresh)

	d.push("web:1", 1)
	r := d.redeploy()
	require.False(t, r.Changed || r.Unconfirmed)
	require.Empty(t, r.Changes)
}

func TestADeploymentKeepsTheImagesAfterTheRollbackOfARefresh(t *testing.T) {
	d := newRefreshDesk(t)
	d.redeploy()
	d.push("db:1", 2)
	d.refresh()
	require.NoError(t, errorOf(d.RollbackStack(t.Context(), connect.NewRequest(&api.RollbackStackRequest{Stack: "s"}))))
	d.settle()
	d.runs("db", "db:1@sha256:1")
	r := d.redeploy()
	require.False(t, r.Changed || r.Unconfirmed)

	d.scale("web", 3)
	r = d.redeploy()
	require.Len(t, r.Reverts, 1)
	require.Contains(t, r.Reverts[0], "web=3")
}

// A restart may give a service another digest, so the deployment that was rolled back doesn't return exactly.
func TestARestartDoesNotHideThatADeploymentRevertsARollback(t *testing.T) {
	for name, prepare := range map[string]func(*refreshDesk, *api.TaskSpec){
		"the digest stays":          func(*refreshDesk, *api.TaskSpec) {},
		"the tag is always pulled":  func(_ *refreshDesk, task *api.TaskSpec) { task.Pull = api.PullAlways },
		"the tag wasn't resolvable": func(d *refreshDesk, task *api.TaskSpec) { delete(d.tags, task.Image) },
	} {
		for _, restarted := range []string{"web", "db"} {
			t.Run(name+" for "+restarted, func(t *testing.T) {
				d := newRefreshDesk(t)
				task := spec.Find(d.playbook.Services, restarted).Task
				prepare(d, task)
				d.redeploy()
				spec.Find(d.playbook.Services, "web").Task.Env = map[string]string{"BAD": "1"}
				d.redeploy()
				rollback := &api.RollbackStackRequest{Stack: "s"}
				require.NoError(t, errorOf(d.RollbackStack(t.Context(), connect.NewRequest(rollback))))
				d.settle()

				d.push(task.Image, 2)
				restart := &api.RestartServiceRequest{Service: "s/" + restarted}
				require.NoError(t, errorOf(d.RestartService(t.Context(), connect.NewRequest(restart))))
				d.settle()

				r := d.redeploy()
				require.True(t, r.Unconfirmed)
				require.Len(t, r.Reverts, 1)
				require.Contains(t, r.Reverts[0], "(release 3 ")
			})
		}
	}
}

func TestAnImageThatWasRolledBackIsRemembered(t *testing.T) {
	d := newRefreshDesk(t)
	d.redeploy()
	d.world.Break("db:1@sha256:2", "exit 1", -1, -1)
	d.push("db:1", 2)
	require.Empty(t, d.refresh().Warnings)
	require.NoError(t, d.world.Advance(time.Hour))
	require.Equal(t, api.OutcomeRolledBack, d.View().Release("s", 2).Outcome)
	require.False(t, d.refresh("web").Changed, "a failed release is no reason for another")
	require.Empty(t, d.redeploy().Changes)
	d.runs("db", "db:1@sha256:1")

	for n := 2; n < 40; n++ {
		d.push("web:1", n)
		d.refresh("web")
	}
	d.push("db:1", 3) // its rollouts no longer refer to release 2 then
	d.refresh()
	d.scale("web", 2)
	require.Nil(t, d.View().Release("s", 2))
	require.True(t, tags.HasHad(d.View(), "s", "db:1", "sha256:2"))
	require.False(t, tags.HasHad(d.View(), "s", "db:1", "sha256:4"))
	require.True(t, tags.HasHad(d.View(), "s", "web:1", "sha256:25"))
	require.Len(t, d.View().Stack("s").PastImages, 11, "ten of web, and one of db")
	d.push("db:1", 2)
	plan, err := d.tryRefresh(&api.RefreshStackRequest{DryRun: true})
	require.NoError(t, err)
	require.Contains(t, strings.Join(plan.Warnings, "\n"), "db:1 is one that the stack has tried")
	d.stack = proto.CloneOf(d.playbook)
	preview, err := d.Plan(t.Context(), connect.NewRequest(&api.PlanRequest{Bundle: &api.Bundle{}}))
	require.NoError(t, err)
	require.Contains(t, preview.Msg.String(), "db:1 is one that the stack has tried")
	d.stack = proto.CloneOf(d.playbook)
	deployment := d.apply(&api.ApplyRequest{Refresh: []string{"db"}})
	require.Contains(t, strings.Join(deployment.Warnings, "\n"), "db:1 is one that the stack has tried")
}

func TestARefreshKeepsScalesAndADeploymentStillAsks(t *testing.T) {
	d := newRefreshDesk(t)
	d.redeploy()
	d.scale("web", 3)
	for n := 2; n < 32; n++ {
		d.push("web:1", n)
		d.refresh()
	}
	r := d.redeploy()
	require.True(t, r.Unconfirmed)
	require.Contains(t, r.Reverts[0], "web=3 (release 2 ")
	d.stack = proto.CloneOf(d.playbook)
	require.False(t, d.apply(&api.ApplyRequest{Keep: true}).Changed)
	require.EqualValues(t, 3, d.View().Service("s/web").Spec.Replicas)
}

func TestARefreshInstallsExactlyTheGivenImages(t *testing.T) {
	d := newRefreshDesk(t)
	d.redeploy()
	d.push("db:1", 2)
	plan, err := d.tryRefresh(&api.RefreshStackRequest{DryRun: true})
	require.NoError(t, err)
	d.runs("db", "db:1@sha256:1")
	d.push("db:1", 3)
	d.push("web:1", 3)
	d.asked = nil
	require.NoError(t, errorOf(d.tryRefresh(&api.RefreshStackRequest{Images: []string{plan.Images[0].Resolved}})))
	d.runs("db", "db:1@sha256:2")
	d.runs("web", "web:1@sha256:1")
	require.Empty(t, d.asked)

	for images, want := range map[string]string{
		"db:2@sha256:2": "don't follow its tag", "db:1": "needs a tag with a digest",
		"db:1@sha256:2@x": "needs a tag with a digest", "db:1@sha256:4 db:1@sha256:5": "two digests",
	} {
		require.ErrorContains(t, errorOf(d.tryRefresh(&api.RefreshStackRequest{Images: strings.Fields(images)})), want)
	}
}

// A loop of the leader needs no caller and no nodes, and doesn't keep a preview alive.
func TestAnAutomaticRefresh(t *testing.T) {
	d := newRefreshDesk(t)
	d.playbook.Ttl = durationpb.New(24 * time.Hour)
	d.redeploy()
	deadline := d.View().Stack("s").ExpiresAt.AsTime()
	b := &draft.Builder{View: d.View, Key: d.Key}
	refresh, err := b.Refresh(t.Context(), "s", draft.RefreshOptions{
		Images: []string{"web:1@sha256:2"}, Record: &api.Refresh{Automatic: true},
	})
	require.NoError(t, err)
	d.commit(refresh.Command("orch"))
	d.runs("web", "web:1@sha256:2")
	require.True(t, d.View().Release("s", 2).Refresh.Automatic)
	require.Equal(t, deadline, d.View().Stack("s").ExpiresAt.AsTime())
}

func TestARefreshComparesThePlatformsOfTheNodes(t *testing.T) {
	d := newRefreshDesk(t)
	d.redeploy()
	const own = "linux/arm64"
	require.NoError(t, d.world.NodeUp(&api.Node{Id: "c", Facts: &api.NodeFacts{Os: "linux", Arch: "arm64"}}))
	d.platforms["db:1@sha256:1"] = map[string]string{own: "a", "linux/s390x": "b"}
	d.platforms["db:1@sha256:2"] = map[string]string{own: "a", "linux/s390x": "c"}
	d.platforms["db:1@sha256:3"] = map[string]string{"linux/s390x": "d"}
	d.platforms["db:1@sha256:4"] = map[string]string{own: "e"}

	d.push("db:1", 2)
	require.False(t, d.refresh().Changed)
	d.push("db:1", 3)
	require.ErrorContains(t, errorOf(d.tryRefresh(&api.RefreshStackRequest{})), "isn't available for "+own)
	d.push("db:1", 4)
	require.True(t, d.refresh().Changed)
}

func TestWhatARefreshLeavesAlone(t *testing.T) {
	d := newRefreshDesk(t)
	spec.Find(d.playbook.Services, "check").Task.Image = "db:1@sha256:f00"
	side := &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "db:1"}
	spec.Find(d.playbook.Services, "web").Task.Sidecars = []*api.Sidecar{
		{Name: "proxy", Task: side, Start: api.StartBefore, Restart: api.RestartAlone},
	}
	d.tags["web:1"] = &api.ImageDigest{Local: true}
	d.stack = proto.CloneOf(d.playbook)
	bundle := &api.Bundle{Hash: "b", Files: []*api.BundleFile{{Content: []byte(`digest = "f00"`)}}}
	require.NoError(t, errorOf(d.Apply(t.Context(), connect.NewRequest(&api.ApplyRequest{Bundle: bundle}))))
	d.settle()

	d.push("db:1", 2)
	notes := strings.Join(d.refresh().Warnings, "\n")
	require.Contains(t, notes, "pins image db:1")
	require.Contains(t, notes, "web:1 has no digest")
	d.runs("check", "db:1@sha256:f00")
	d.runs("db", "db:1@sha256:2")
	d.runs("web", "web:1")
	require.Equal(t, "db:1@sha256:2", d.View().Service("s/web").Spec.Task.Sidecars[0].Task.Image)
}

func TestWhenARefreshIsRefused(t *testing.T) {
	d := newRefreshDesk(t)
	refusal := func(services ...string) error {
		return errorOf(d.tryRefresh(&api.RefreshStackRequest{Services: services}))
	}
	require.ErrorContains(t, refusal(), `no stack "s"`)
	d.must(proto.CloneOf(d.playbook))
	require.ErrorContains(t, refusal(), "until its release 1 has ended")
	d.settle()
	require.ErrorContains(t, refusal("cache"), `no service "s/cache"`)
	d.push("web:1", 2)
	d.tags["db:1"] = &api.ImageDigest{Digest: "sha256:7", Problem: "connection refused"}
	require.ErrorContains(t, refusal(), "a refresh needs the registry")
	d.tags["db:1"] = &api.ImageDigest{Absent: true, Problem: "404 Not Found"}
	require.ErrorContains(t, refusal(), "404 Not Found")
	d.runs("web", "web:1@sha256:1")
	require.NoError(t, d.world.SetStack("s", api.StackStop))
	require.ErrorContains(t, refusal(), "is stopped")
}

func TestARefreshKeepsAStackConfinedAndNeedsItsGrants(t *testing.T) {
	d := newRefreshDesk(t)
	d.allow(&api.Allowance{})
	require.NoError(t, d.deploy(d.playbook))
	d.settle()
	d.push("db:1", 2)
	require.True(t, d.refresh().Changed)
	require.Equal(t, "ci", d.confinedTo())

	d.playbook.Services[0].Task.Privileged = true
	d.redeploy()
	d.asked = nil
	err := errorOf(d.RefreshStack(d.ci, connect.NewRequest(&api.RefreshStackRequest{Stack: "s"})))
	require.ErrorContains(t, err, "privileged")
	require.Empty(t, d.asked)
}
