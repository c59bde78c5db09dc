package draft

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
)

// A loop of the leader can build and propose a release with only the state and the key.
func TestRotateWithoutARequest(t *testing.T) {
	w := simtest.New()
	require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
	b := &Builder{View: func() state.View { return w.State.View() }}
	commit := func(d *Draft) {
		t.Helper()
		require.True(t, d.IsNeeded(b.View()))
		_, err := w.Propose(d.Command("ann"))
		require.NoError(t, err)
		require.NoError(t, w.Settle())
	}
	first, err := b.complete(t.Context(), &Draft{Release: &api.Release{Stack: "app", Spec: &api.StackSpec{
		Name: "app", Secrets: []*api.SecretSpec{{Name: "token", Generate: 16}},
		Services: []*api.ServiceSpec{{Name: "web", Mode: api.ModeReplicated, Replicas: 1, Task: &api.TaskSpec{
			Runtime: api.RuntimeDocker, Image: "web",
			Secrets: []*api.FileRef{{Name: "token", Path: "/run/secrets/token"}},
		}}},
	}}})
	require.NoError(t, err)
	commit(first)

	value, err := b.Seal("app", "token", []byte("new"))
	require.NoError(t, err)
	d, err := b.Rotate(t.Context(), "app", value)
	require.NoError(t, err)
	commit(d)
	require.Equal(t, value.Digest, b.View().Service("app/web").Spec.Task.Secrets[0].Digest)
	require.Equal(t, "ann", b.View().Release("app", 2).By)

	d, err = b.Rotate(t.Context(), "app", value)
	require.NoError(t, err)
	require.False(t, d.IsNeeded(b.View()), "the stack has the value already")
	_, err = b.Rotate(t.Context(), "gone", value)
	require.Equal(t, &Missing{"stack", "gone"}, err)
}

// A draft that was derived from one release must not undo another that is committed while the draft is built.
func TestConcurrentReleaseIsNotLost(t *testing.T) {
	for name, build := range map[string]func(*Builder) (*Draft, error){
		"remove":           func(b *Builder) (*Draft, error) { return b.RemoveService(t.Context(), "app/db", false) },
		"service rollback": func(b *Builder) (*Draft, error) { return b.RollbackService(t.Context(), "app/web") },
		"stack rollback":   func(b *Builder) (*Draft, error) { return b.Rollback(t.Context(), "app", 0) },
	} {
		t.Run(name, func(t *testing.T) {
			h := newHistory(t)
			h.run(1, "v1")
			h.run(1, "v2")
			next := h.State.View()
			h.run(2, "v3")
			d, err := build(&Builder{View: func() state.View { // only the first view lacks release 3
				v := next
				next = h.State.View()
				return v
			}})
			require.NoError(t, err)
			_, err = h.Propose(d.Command("ann"))
			require.ErrorContains(t, err, "is at release 3 now, not 2")
		})
	}
}
