package draft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// A plan says what happens to a run, and the cluster then does that.
func TestThePlanSaysWhatHappensToARun(t *testing.T) {
	type edit = func(s *api.StackSpec, job, web *api.ServiceSpec)
	mount := func(isShared bool, services ...*api.ServiceSpec) {
		for _, s := range services {
			s.Task.Mounts = []*api.Mount{{Type: api.MountBind, Source: "/srv/data", Target: "/data", Shared: isShared}}
		}
	}
	bothWrite := func(_ *api.StackSpec, job, web *api.ServiceSpec) { mount(false, job, web) }
	for name, c := range map[string]struct {
		both, next edit
		want       string
		continues  bool
	}{
		"a new version": {want: "Run 1 finishes on its old version", continues: true},
		"its own data": {
			both: func(_ *api.StackSpec, job, _ *api.ServiceSpec) { mount(false, job) },
			want: "`orch job cancel app/report`", continues: true,
		},
		"shared data": {
			both: func(_ *api.StackSpec, job, web *api.ServiceSpec) { mount(true, job, web) },
			want: "finishes", continues: true,
		},
		"a writer that stays": {
			both: bothWrite, next: func(_ *api.StackSpec, _, web *api.ServiceSpec) { web.Task.Image = "v1" },
			want: "finishes", continues: true,
		},
		"a writer that is replaced": {
			both: bothWrite, want: "second writer to folder /srv/data beside the new version of app/web",
		},
		"on_update": {
			next: func(_ *api.StackSpec, job, _ *api.ServiceSpec) { job.Job.StopsOnUpdate = true },
			want: `stops it, because it has on_update = "stop"`,
		},
		"no more schedule": {
			next: func(_ *api.StackSpec, job, _ *api.ServiceSpec) { job.Job.Schedule = "" },
			want: "Job app/report is running, and the release stops it.",
		},
		"a dependent": {
			next: func(_ *api.StackSpec, _, web *api.ServiceSpec) {
				web.DependsOn = []*api.Dependency{{Service: "report", Condition: api.ConditionDone}}
			},
			want: "app/web needs its new version",
		},
		"removed": {
			next: func(s *api.StackSpec, _, web *api.ServiceSpec) { s.Services = []*api.ServiceSpec{web} },
			want: "because it removes the job",
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHistory(t)
			deploy := func(image string, edits ...edit) *Draft {
				task := func() *api.TaskSpec { return &api.TaskSpec{Runtime: api.RuntimeDocker, Image: image} }
				job := &api.ServiceSpec{
					Name: "report", Mode: api.ModeJob, Task: task(),
					Job: &api.JobPolicy{Schedule: "0 * * * *", Completions: 1, Parallelism: 1},
				}
				web := &api.ServiceSpec{
					Name: "web", Mode: api.ModeReplicated, Replicas: 1, Task: task(),
					Update: &api.RolloutPolicy{Monitor: durationpb.New(0), Order: api.OrderStopFirst},
				}
				s := &api.StackSpec{Name: "app", Services: []*api.ServiceSpec{job, web}}
				for _, change := range edits {
					if change != nil {
						change(s, job, web)
					}
				}
				release := &api.Release{Stack: "app", Spec: s, CausePhrase: phrase.Run}
				return h.commit(h.b.complete(t.Context(), &Draft{Release: release}))
			}
			deploy("v1", c.both)
			require.NoError(t, h.Advance(time.Hour))
			d := deploy("v2", c.both, c.next)
			require.Len(t, d.Warnings, 1)
			require.Contains(t, d.Warnings[0], c.want)
			require.Equal(t, c.continues, state.Wanted(h.b.View().Task("app/report.1#1")))
			if job := h.b.View().Service("app/report"); c.continues {
				shown := status.Service(h.b.View(), job, h.Now)
				require.True(t, shown.FinishesOldRun, shown.Reason)
				require.Empty(t, shown.Warning, "doctor would report it as a problem")
			}
		})
	}
}
