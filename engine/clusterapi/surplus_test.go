package clusterapi_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/state"
)

func TestPlanNotesSurplusTasks(t *testing.T) {
	const note = "note: service s/app goes from 3 replicas to 1 as soon as its rollout starts, before the new " +
		"version has proved healthy. To keep all 3 until then, lower the count in a later deployment."
	for name, c := range map[string]struct {
		image    string
		replicas int32
		want     []string
	}{
		"version and count": {"app:2", 1, []string{note}},
		"only the count":    {"app:1", 1, nil},
		"only the version":  {"app:2", 3, nil},
		"turned off":        {"app:2", 0, nil},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDesk(t)
			declare := func(image string, replicas int32) {
				d.tags[image] = &api.ImageDigest{Digest: "sha256:1"}
				d.declare("missing", image)
				d.stack.Services[0].Replicas = replicas
				d.stack.Services[0].Update = &api.RolloutPolicy{Monitor: durationpb.New(time.Minute)}
			}
			declare("app:1", 3)
			d.apply(&api.ApplyRequest{})
			require.NoError(t, d.world.Advance(5*time.Minute))

			declare(c.image, c.replicas)
			require.ElementsMatch(t, c.want, d.plan().Warnings)
			applied := d.apply(&api.ApplyRequest{Confirm: true, GuardData: true})
			require.True(t, applied.Changed, "it needs no confirmation")
			require.ElementsMatch(t, c.want, applied.Warnings)

			require.NoError(t, d.world.Advance(10*time.Second))
			slots := map[string]bool{}
			for _, task := range d.View().TasksOf("s/app") {
				if state.Wanted(task) {
					slots[task.SlotId] = true
				}
			}
			require.Len(t, slots, int(c.replicas), "the count applies before the monitor period ends")
		})
	}
}
