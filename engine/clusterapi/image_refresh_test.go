package clusterapi_test

import (
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/spec"
)

// A refresh resolves one service's tag again, for all services that have it. It fails without the registry.
func TestARefreshFollowsATag(t *testing.T) {
	d := newDesk(t)
	declare := func() {
		d.declare("missing", "db:1", "check:1", "web:1")
		spec.Find(d.stack.Services, "check").Task.Image = "db:1"
	}
	d.tags["db:1"], d.tags["web:1"] = &api.ImageDigest{Digest: "sha256:1"}, &api.ImageDigest{Digest: "sha256:1"}
	declare()
	d.apply(&api.ApplyRequest{})

	d.tags["db:1"] = &api.ImageDigest{Problem: "connection refused"}
	declare()
	request := &api.PlanRequest{Bundle: &api.Bundle{Hash: "b"}, Refresh: []string{"db"}}
	_, err := d.Plan(t.Context(), connect.NewRequest(request))
	require.ErrorContains(t, err, "--refresh needs the registry")

	d.tags["db:1"], d.tags["web:1"] = &api.ImageDigest{Digest: "sha256:2"}, &api.ImageDigest{Digest: "sha256:2"}
	declare()
	r, err := d.Plan(t.Context(), connect.NewRequest(request))
	require.NoError(t, err)
	p := r.Msg.Plan
	declare()
	d.apply(&api.ApplyRequest{SpecHash: p.SpecHash, BaseRelease: p.BaseRelease, Images: p.Images, Refresh: p.Refresh})
	d.runs("db", "db:1@sha256:2")
	d.runs("check", "db:1@sha256:2")
}

// A plan advises a refresh of the service when its sidecar's tag has moved.
func TestARefreshIncludesSidecars(t *testing.T) {
	d := newDesk(t)
	declare := func() {
		d.declare("missing", "web:1")
		side := &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "proxy:1", Pull: api.PullMissing}
		d.stack.Services[0].Task.Sidecars = []*api.Sidecar{
			{Name: "proxy", Task: side, Start: api.StartBefore, Restart: api.RestartAlone},
		}
	}
	d.tags["web:1"], d.tags["proxy:1"] = &api.ImageDigest{Digest: "sha256:1"}, &api.ImageDigest{Digest: "sha256:1"}
	declare()
	d.apply(&api.ApplyRequest{})
	d.tags["proxy:1"] = &api.ImageDigest{Digest: "sha256:2"}
	declare()
	request := &api.PlanRequest{Bundle: &api.Bundle{Hash: "b"}, Refresh: []string{"web"}}
	r, err := d.Plan(t.Context(), connect.NewRequest(request))
	require.NoError(t, err)
	require.Equal(t, "proxy:1@sha256:2", r.Msg.Plan.Spec.Services[0].Task.Sidecars[0].Task.Image)
}
