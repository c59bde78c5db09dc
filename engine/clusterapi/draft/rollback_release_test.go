package draft

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Each further rollback goes further back, and skips releases that only scaled services.
func TestEarlier(t *testing.T) {
	w := simtest.New()
	if err := w.NodeUp(&api.Node{Id: "a"}); err != nil {
		t.Fatal(err)
	}
	release := func(image string, replicas int32) {
		t.Helper()
		s := &api.StackSpec{Name: "app", Services: []*api.ServiceSpec{{
			Name: "web", Mode: "replicated", Replicas: replicas, Update: &api.RolloutPolicy{},
			Task: &api.TaskSpec{Runtime: "docker", Image: image},
		}}}
		if _, err := w.Apply(s, "run"); err != nil {
			t.Fatal(err)
		}
		if err := w.Settle(); err != nil {
			t.Fatal(err)
		}
	}
	back := func(want uint64) {
		t.Helper()
		got, err := rollbackTarget(w.State.View(), "app")
		if got != want || (err != nil) != (want == 0) {
			t.Fatalf("goes to %d (%v), want %d", got, err, want)
		}
		if want == 0 {
			return
		}
		r := w.State.View().Release("app", want)
		if _, err := repeat(w, r, fmt.Sprintf("rollback to %d", want)); err != nil {
			t.Fatal(err)
		}
		if err := w.Settle(); err != nil {
			t.Fatal(err)
		}
	}
	release("v1", 1)
	back(0)
	release("v2", 1)
	release("v3", 1)
	release("v3", 15) // 4: a scale
	back(2)           // as 5
	back(1)           // as 6
	back(0)
	release("v4", 1) // 7
	back(1)          // what ran before it: 6, which repeats 1
	release("v4", 1)
	back(1) // as 10
	release("v4", 1)
	release("v4", 1)
	back(10) // release 1 is no longer kept
	back(0)
}

func TestNothingPushesTheWayBackOut(t *testing.T) {
	for name, push := range map[string]func(h *history, i int32){
		"scales":          func(h *history, i int32) { h.scale(2 + i%2) },
		"failed releases": func(h *history, _ int32) { h.run(1, "bad"); h.scale(2) },
	} {
		t.Run(name, func(t *testing.T) {
			h := newHistory(t)
			h.run(1, "v1")
			h.scale(2)
			h.run(1, "v2")
			for i := range int32(12) {
				push(h, i)
			}
			h.scale(4)
			d, err := h.b.Rollback(t.Context(), "app", 0)
			require.NoError(t, err)
			require.EqualValues(t, 1, d.Release.Repeats)
			require.Empty(t, d.Warnings)
			ofService, err := serviceRollbackTarget(h.b.View(), "app/web")
			require.NoError(t, err)
			require.EqualValues(t, 1, ofService.Number)
		})
	}
}

// repeat commits a kept release again, as a rollback does.
func repeat(w *simulate.World, r *api.Release, cause string) (state.Result, error) {
	versions := map[string]string{}
	for _, svc := range r.Spec.Services {
		versions[svc.Name] = spec.Version(svc.Task)
	}
	return w.Propose(&api.Command{Kind: &api.Command_PutRelease{PutRelease: &api.PutRelease{
		Release:  &api.Release{Stack: r.Stack, Spec: r.Spec, CausePhrase: phrase.Quote(cause), Repeats: r.Number},
		Versions: versions, BaseRelease: w.State.View().Stack(r.Stack).GetRelease(),
	}}})
}
