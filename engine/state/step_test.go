package state_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// applyText applies a command in the text format of protobuf.
func (h *history) applyText(format string, args ...any) {
	h.Helper()
	h.apply(parse(h, &api.Command{}, fmt.Sprintf(format, args...)))
}

// declare applies a release of the stack "app", whose spec is given in the text format of protobuf.
func (h *history) declare(text string, values ...*api.SecretValue) {
	h.Helper()
	stack := parse(h, &api.StackSpec{}, `name: "app" `+text)
	p := &api.PutRelease{
		Release: &api.Release{Stack: "app", Spec: stack}, BaseRelease: h.View().Stack("app").GetRelease(),
		Versions: map[string]string{}, Secrets: values,
	}
	for _, s := range stack.Services {
		p.Versions[s.Name] = spec.Version(s.Task)
	}
	h.apply(&api.Command{Kind: &api.Command_PutRelease{PutRelease: p}})
}

// An operator stops or removes a stack just after the control loop has decided to begin its queued release.
func TestQueuedReleaseDoesNotReviveItsStack(t *testing.T) {
	for set, wantRevived := range map[uint32]bool{13: true, 14: false} {
		for _, action := range []string{api.StackStop, api.StackRemove} {
			h := &history{T: t, State: state.New(), set: set}
			for _, image := range []string{"v1", "v2", "v3"} {
				h.declare(`services {name: "web" task {image: "` + image + `"} update {supersede: "queue"}}`)
			}
			require.Equal(t, api.PhaseQueued, h.View().Release("app", 3).Phase)
			h.applyText(`changes {releases {stack: "app" number: 2 outcome: "succeeded"}}`)
			h.applyText(`set_stack {name: "app" action: %q}`, action)
			h.applyText(`changes {releases {stack: "app" number: 3 phase: "forward"}}`)
			st := h.View().Stack("app")
			require.Equal(t, wantRevived, !st.Stopped && !st.Removed, "%s in set %d", action, set)
		}
	}
}
