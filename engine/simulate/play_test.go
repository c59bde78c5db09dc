package simulate_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
)

func stack(image string, replicas int32) simulate.Source {
	web := &api.ServiceSpec{
		Name: "web", Mode: "replicated", Replicas: replicas,
		Task:   &api.TaskSpec{Runtime: "docker", Image: image},
		Update: &api.RolloutPolicy{Order: "start-first", Monitor: durationpb.New(10 * time.Second)},
	}
	return simulate.Source{Spec: &api.StackSpec{Name: "app", Services: []*api.ServiceSpec{web}}}
}

func newPlay() *simulate.Play {
	return &simulate.Play{Before: stack("web:1", 2), After: stack("web:2", 2), Strategy: simtest.Rolling{},
		Nodes: []*api.Node{{Id: "a"}, {Id: "b"}}}
}

func run(t *testing.T, p *simulate.Play) *simulate.Played {
	t.Helper()
	steady, err := p.Steady(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	played, err := p.Run(t.Context(), steady)
	if err != nil {
		t.Fatal(err)
	}
	return played
}

// TestFates checks when each fate takes effect.
func TestFates(t *testing.T) {
	d := func(d time.Duration) *time.Duration { return &d }
	for name, c := range map[string]struct {
		fate    simulate.Fate
		outcome string
		took    time.Duration
		reason  string
	}{
		"well": {simulate.Fate{}, "succeeded", 20 * time.Second, ""},
		"slow": {simulate.Fate{Start: 30 * time.Second}, "succeeded", 80 * time.Second, ""},
		"never ready": {
			simulate.Fate{NeverReady: true}, "rolled_back", 310 * time.Second, "waits for its first good health check",
		},
		"crash": {
			simulate.Fate{Crash: d(0), CrashesBeforeReady: true}, "rolled_back", 10 * time.Second, "exited with code 1",
		},
		"crash later": {
			simulate.Fate{Crash: d(8 * time.Second)}, "rolled_back", 18 * time.Second, "exited with code 1",
		},
		"crash too late": {simulate.Fate{Crash: d(time.Hour)}, "succeeded", 20 * time.Second, ""},
		"sick, then crash": {
			simulate.Fate{UnhealthyAfter: d(8 * time.Second), Crash: d(30 * time.Second)},
			"rolled_back", 40 * time.Second, "exited with code 1",
		},
		"sick": {
			simulate.Fate{UnhealthyAfter: d(8 * time.Second)},
			"rolled_back", 320 * time.Second, "its health check fails",
		},
	} {
		p := newPlay()
		p.Fate = func(_ *api.Task, is simulate.Version, fresh bool) simulate.Fate {
			if is == simulate.NewVersion && fresh {
				return c.fate
			}
			return simulate.Fate{}
		}
		got := run(t, p)
		if got.Outcome != c.outcome || !strings.Contains(got.Reason, c.reason) || got.Took > c.took ||
			got.Took < c.took-10*time.Second {
			t.Errorf("%s: %s after %s: %s", name, got.Outcome, got.Took, got.Reason)
		}
	}
}

func TestPlayedCounts(t *testing.T) {
	p := newPlay()
	web := run(t, p).Services["web"]
	if web.Unavailable != 0 || web.Surge != 1 || len(web.Ops) != 6 || fmt.Sprint(web.Ops[3].Slots) != "[web.2]" ||
		web.Ops[3].At != 10*time.Second {
		t.Errorf("start-first: %+v", web)
	}
	p.Before.Spec.Services[0].Update.Order, p.After.Spec.Services[0].Update.Order = "stop-first", "stop-first"
	if web := run(t, p).Services["web"]; web.Unavailable != 1 || web.Surge != 0 {
		t.Errorf("stop-first: %+v", web)
	}
}

func TestANewServiceIsNeverUnavailable(t *testing.T) {
	for mode, replicas := range map[string]int32{api.ModeReplicated: 2, api.ModeGlobal: 0} {
		t.Run(mode, func(t *testing.T) {
			p := newPlay()
			p.After.Spec.Services = append(p.After.Spec.Services, &api.ServiceSpec{
				Name: "log", Mode: mode, Replicas: replicas, Task: &api.TaskSpec{Runtime: "docker", Image: "log:1"},
			})
			added := run(t, p).Services["log"]
			require.Len(t, added.Tasks, 2)
			require.Zero(t, added.Unavailable)

			p.Before, p.After = p.After, p.Before
			require.Zero(t, run(t, p).Services["log"].Unavailable, "when it is removed")
		})
	}
}

func TestAGlobalServiceOnMoreNodesIsNotUnavailable(t *testing.T) {
	p := newPlay()
	p.Before, p.After = stack("web:1", 0), stack("web:1", 0)
	before, after := p.Before.Spec.Services[0], p.After.Spec.Services[0]
	before.Mode, after.Mode = api.ModeGlobal, api.ModeGlobal
	before.Placement = &api.Placement{Constraints: []string{"node.labels.web == yes"}}
	p.Nodes[0].Labels = map[string]string{"web": "yes"}
	web := run(t, p).Services["web"]
	require.Len(t, web.Tasks, 2)
	require.Zero(t, web.Unavailable)

	after.Task.Image, after.Update.Order = "web:2", api.OrderStopFirst
	require.Equal(t, 1, run(t, p).Services["web"].Unavailable, "when its old task stops first")
}

func TestLeaderOfAPlayDies(t *testing.T) {
	p := newPlay()
	want := run(t, p)
	for op := range want.Services["web"].Ops {
		p.Kill = func(_ string, n int) bool { return n == op }
		got := run(t, p)
		if got.Ending() != want.Ending() ||
			got.Took != want.Took+3*time.Second && op < len(want.Services["web"].Ops)-1 {
			t.Errorf("killed at op %d it took %s and came to\n%s", op, got.Took, got.Ending())
		}
	}
}

func TestNodesOfAPlayGoDown(t *testing.T) {
	p := newPlay()
	p.Down = map[string]time.Duration{"a": -1}
	got := run(t, p)
	if got.Outcome != "succeeded" {
		t.Errorf("%s: %s", got.Outcome, got.Reason)
	}
	for _, task := range got.Services["web"].Tasks {
		if task.Serving && task.Node != "b" {
			t.Errorf("%+v", task)
		}
	}
}

func TestNotSteady(t *testing.T) {
	p := newPlay()
	p.Before.Spec.Services[0].Placement = &api.Placement{Constraints: []string{"node.labels.zone == a"}}
	if _, err := p.Steady(t.Context()); err == nil ||
		!strings.Contains(err.Error(), "the older release doesn't come up: web is") ||
		!strings.Contains(err.Error(), "zone") {
		t.Errorf("got %v", err)
	}
}

func TestOlder(t *testing.T) {
	for image, want := range map[string]string{
		"web:2": "web:older", "web": "web:older", "r:5000/web": "r:5000/web:older",
		"r/web:1@sha256:00": "r/web:older", "": "",
	} {
		s := stack(image, 1).Spec
		old := simulate.Older(s)
		if got := old.Services[0].Task.Image; got != want ||
			simulate.VersionOf(old, "web") == simulate.VersionOf(s, "web") {
			t.Errorf("%q: %q", image, got)
		}
	}
}

// Users' tests compare the reason and the events, so they must not depend on the order of a map.
func TestPlayRepeats(t *testing.T) {
	twoNodesDown := newPlay()
	twoNodesDown.Down = map[string]time.Duration{"a": time.Second, "b": time.Second}

	twoServicesPaused := newPlay()
	for _, s := range []*api.StackSpec{twoServicesPaused.Before.Spec, twoServicesPaused.After.Spec} {
		s.Services[0].Update.OnFailure = api.OnFailurePause
		worker := proto.CloneOf(s.Services[0])
		worker.Name = "worker"
		s.Services = append(s.Services, worker)
	}
	twoServicesPaused.Fate = func(_ *api.Task, is simulate.Version, _ bool) simulate.Fate {
		return simulate.Fate{NeverReady: is == simulate.NewVersion}
	}

	for name, p := range map[string]*simulate.Play{"nodes": twoNodesDown, "services": twoServicesPaused} {
		t.Run(name, func(t *testing.T) {
			first := run(t, p)
			for range 50 {
				again := run(t, p)
				require.Equal(t, first.Reason, again.Reason)
				require.Equal(t, first.Events, again.Events)
			}
		})
	}
}
