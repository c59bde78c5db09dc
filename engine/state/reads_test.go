package state_test

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/state"
)

// replicated returns a state whose service app/web has tasks, all with the secret "pw" and the image "x".
func replicated(t *testing.T, replicas int) *history {
	h := &history{T: t, State: state.New(), set: state.CommandSet}
	h.apply(putImage("app", "x"))
	h.apply(putImage("app", "old"))
	for _, s := range []*api.SecretValue{
		{Name: "pw", Digest: "cluster"}, {Stack: "app", Name: "pw", Digest: "own", External: true},
		{Name: "spare", Digest: "cluster's spare"}, {Stack: "app", Name: "spare", Digest: "own spare", External: true},
	} {
		s.Sealed = []byte{1}
		h.apply(&api.Command{Kind: &api.Command_PutSecret{PutSecret: s}})
	}
	h.deploy("v1", &api.TaskSpec{
		Secrets: []*api.FileRef{{Name: "pw", Digest: "own"}}, Images: []*api.PlatformImage{{Id: "x"}},
	})
	c := &api.Changes{}
	for i := range replicas {
		slot := &api.Slot{Id: fmt.Sprint("app/web.", i), ServiceId: "app/web", Key: fmt.Sprint(i), Version: "v1"}
		c.PutSlots = append(c.PutSlots, slot)
		c.Create = append(c.Create, &api.Task{
			Id: state.TaskID(slot.Id, 1), ServiceId: slot.ServiceId, SlotId: slot.Id, Attempt: 1, Version: "v1",
			Status: &api.TaskStatus{State: api.TaskState_TASK_STATE_PENDING},
		})
	}
	h.apply(&api.Command{Kind: &api.Command_Changes{Changes: c}})
	require.Len(t, h.View().Tasks(), replicas)
	return h
}

// deploy applies a release with a version of app/web.
func (h *history) deploy(version string, task *api.TaskSpec) {
	h.Helper()
	stack := &api.StackSpec{Name: "app", Services: []*api.ServiceSpec{{Name: "web", Mode: "replicated", Task: task}}}
	h.apply(&api.Command{Kind: &api.Command_PutRelease{PutRelease: &api.PutRelease{
		Release: &api.Release{Stack: "app", Spec: stack}, Versions: map[string]string{"web": version},
		BaseRelease: h.View().Stack("app").GetRelease(),
	}}})
}

// Finding out what uses a secret, an image or a volume reads no tasks if the versions of their service settle it. All
// other writes wait for Apply.
func TestReadsOfUses(t *testing.T) {
	removeSecret := func(id string) func(*history) {
		return func(h *history) {
			h.apply(&api.Command{Kind: &api.Command_RemoveSecret{RemoveSecret: &api.RemoveSecret{Id: id}}})
		}
	}
	for name, do := range map[string]func(*history){
		"the users of secrets":        func(h *history) { h.View().SecretUsers() },
		"removing a cluster's secret": removeSecret("/pw"),
		"removing a stack's secret":   removeSecret("app/spare"),
		"the services of a volume":    func(h *history) { h.View().Mounters(&api.Volume{Id: "app/data"}) },
		"removing an image": func(h *history) {
			c := removeImage("app", "old", 2)
			c.GetRemoveImage().OldReleases = true
			h.apply(c)
		},
	} {
		t.Run(name, func(t *testing.T) {
			reads := func(replicas int) int64 {
				var n atomic.Int64
				h := replicated(t, replicas)
				h.State = h.View().Metered(&n).Fork()
				do(h)
				return n.Load()
			}
			require.Equal(t, reads(10), reads(1000))
		})
	}
}

// Tasks use the secrets and images of their version until they end, whatever their service declares by then.
func TestUsesOfOldTasks(t *testing.T) {
	h := replicated(t, 1)
	h.apply(&api.Command{Kind: &api.Command_SetStack{SetStack: &api.SetStack{Name: "app", Action: "stop"}}})
	h.deploy("v2", &api.TaskSpec{})
	require.Empty(t, h.View().Service("app/web").Spec.Task.Secrets)
	require.Equal(t, map[string][]string{"own": {"app/web"}}, h.View().SecretUsers())
	require.True(t, h.View().UsedImages("app")["x"])

	stop := &api.TaskChange{Id: "app/web.0#1", Desired: api.TaskDesired_TASK_DESIRED_STOP}
	h.apply(&api.Command{Kind: &api.Command_Changes{Changes: &api.Changes{Change: []*api.TaskChange{stop}}}})
	require.Empty(t, h.View().SecretUsers())
}
