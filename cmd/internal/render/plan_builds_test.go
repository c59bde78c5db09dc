package render_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/cmd/internal/render"
	"orch/engine/api"
)

func TestPlanShowsBuilds(t *testing.T) {
	days := func(n time.Duration) *timestamppb.Timestamp {
		return timestamppb.New(time.Now().Add(-n * 24 * time.Hour))
	}
	image := &api.Image{
		Id: "sha256:1a2b3c4d5e6f7a8b", Platform: "linux/amd64", Layers: []*api.Layer{{Size: 1 << 20}, {Size: 2 << 20}},
		BuiltAt: days(9), PushedAt: days(3),
	}
	plan := &api.Plan{Builds: []*api.PlannedBuild{{Name: "build:.", Services: []string{"web", "worker"},
		Images: []*api.Image{image}}}}
	var out strings.Builder
	render.PrintPlan(&out, plan)
	require.Contains(t, out.String(), "  build:. for web, worker\n    linux/amd64: 1a2b3c4d5e6f, 3 MiB, built 9d ago\n")

	image.BuiltAt, plan.Builds[0].Unbuilt = &timestamppb.Timestamp{Seconds: 1}, []string{"linux/arm64"}
	plan.Changes = []*api.Change{{Action: api.ChangeUpdate, Fields: []*api.FieldChange{
		{Path: "task.image", Old: `"build:.@0f"`, New: `"build:.@unbuilt"`},
		{Path: "task.images[linux/arm64].id", Old: `"sha256:0f"`, New: `"unbuilt"`},
	}}}
	render.PrintPlan(&out, plan)
	require.Contains(t, out.String(), "pushed 3d ago\n    linux/arm64: would be built\n")
	require.NotContains(t, out.String(), "sha256:")
}
