package render_test

import (
	"strings"
	"testing"
	"time"

	"orch/cmd/internal/render"
	"orch/engine/api"
)

func TestPlanSaysThatATagHasMoved(t *testing.T) {
	var out strings.Builder
	render.PrintPlan(&out, &api.Plan{
		Changes: []*api.Change{{Action: api.ChangeUpdate}},
		Images:  []*api.ResolvedImage{{Image: "app:1", Resolved: "app:1@sha256:2", Previous: "app:1@sha256:1"}},
	})
	render.PrintPlan(&out, &api.Plan{Images: []*api.ResolvedImage{{Note: "a note on an unchanged stack"}}})
	for _, want := range []string{
		"app:1@sha256:2\n    the tag has moved: the stack currently runs app:1@sha256:1\n",
		"no changes to release 0.\na note on an unchanged stack\n",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("want %q in:\n%s", want, &out)
		}
	}
}

func TestRemarkOnAnImageThatIsGone(t *testing.T) {
	s := &api.ImageStanding{Stack: "shop", Services: []string{"web"}, State: api.ImageOutdated, Gone: true}
	if remark := render.ImageRemark(s, time.Time{}); !strings.Contains(remark, "`orch stack refresh shop web`") {
		t.Errorf("the remark is %q", remark)
	}
}
