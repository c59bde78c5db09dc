package clusterapi_test

import (
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// giveData lets the service db write to a volume.
func (d *refreshDesk) giveData() {
	d.playbook.Volumes = []*api.VolumeSpec{{Name: "data"}}
	db := spec.Find(d.playbook.Services, "db")
	db.Task.Mounts = []*api.Mount{{Type: api.MountVolume, Source: "data", Target: "/data"}}
	db.Update.Order = api.OrderStopFirst
}

func TestADeploymentFollowsItsTags(t *testing.T) {
	d := newRefreshDesk(t)
	d.giveData()
	d.redeploy()
	d.push("web:1", 2)
	d.push("db:1", 2)
	r := d.redeploy()
	d.runs("web", "web:1@sha256:2")
	d.runs("db", "db:1@sha256:1")
	d.runs("check", "db:1@sha256:1") // it has no data, but the same tag
	require.Contains(t, r.Images[0].Note, "because db holds data; to deploy the new one, add --refresh db")
	require.False(t, d.redeploy().Changed)

	d.push("web:1", 3)
	d.scale("web", 2)
	d.runs("web", "web:1@sha256:2")
}

func TestAnUpdateToTheSameTagFollowsIt(t *testing.T) {
	d := newRefreshDesk(t)
	d.redeploy()
	d.push("web:1", 2)
	sameTag := []*api.FieldChange{{Path: "task.image", New: "web:1"}}
	request := &api.UpdateServiceRequest{Service: "s/web", Fields: sameTag}
	require.NoError(t, errorOf(d.UpdateService(t.Context(), connect.NewRequest(request))))
	d.settle()
	d.runs("web", "web:1@sha256:2")
}

// Whoever has agreed to a plan gets its images, wherever the tags point by then.
func TestASavedPlanDecidesWhichTagsAreFollowed(t *testing.T) {
	d := newRefreshDesk(t)
	d.redeploy()
	d.push("web:1", 2)
	d.stack = proto.CloneOf(d.playbook)
	p := d.plan()
	d.push("web:1", 3)
	d.push("db:1", 3)
	d.stack = proto.CloneOf(d.playbook)
	d.apply(&api.ApplyRequest{SpecHash: p.SpecHash, PlanHash: p.Hash, BaseRelease: p.BaseRelease, Images: p.Images})
	d.runs("web", "web:1@sha256:2")
	d.runs("db", "db:1@sha256:1")
}

func TestADeploymentAsksBeforeItRepeatsAnImageThatWasRolledBack(t *testing.T) {
	d := newRefreshDesk(t)
	d.redeploy()
	d.push("web:1", 2)
	d.redeploy()
	require.NoError(t, errorOf(d.RollbackStack(t.Context(), connect.NewRequest(&api.RollbackStackRequest{Stack: "s"}))))
	d.settle()
	require.Len(t, d.redeploy().Reverts, 1)
	d.runs("web", "web:1@sha256:1")

	d.push("web:1", 3)
	require.Empty(t, d.redeploy().Reverts)
	d.runs("web", "web:1@sha256:3")
}

func TestASavedPlanMayGiveOneTagTwoImages(t *testing.T) {
	d := newRefreshDesk(t)
	d.giveData()
	spec.Find(d.playbook.Services, "check").Task.Pull = api.PullAlways
	d.redeploy()
	d.push("db:1", 2)
	d.stack = proto.CloneOf(d.playbook)
	p := d.plan()
	d.stack = proto.CloneOf(d.playbook)
	d.apply(&api.ApplyRequest{SpecHash: p.SpecHash, PlanHash: p.Hash, BaseRelease: p.BaseRelease, Images: p.Images})
	d.runs("check", "db:1@sha256:2")
	d.runs("db", "db:1@sha256:1")
}
