package state_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/state"
)

// A stack that is deployed while it is stopped doesn't lose its names to a stack that has joined the network later.
func TestComposeNamesOfARecreatedService(t *testing.T) {
	const web = `networks {name: "n"} services {name: "web" compose_project: "app" task {networks: "n"}}`
	for _, c := range []struct {
		set    uint32
		action string
		keeps  bool
	}{{14, api.StackStop, true}, {14, api.StackRemove, false}, {13, api.StackStop, false}} {
		h := &history{T: t, State: state.New(), set: c.set}
		h.declare(web)
		since := h.View().Service("app/web").NamedSince["n"]
		h.applyText(`set_stack {name: "app" action: %q}`, c.action)
		h.declare(web)
		require.Equal(t, c.keeps, h.View().Service("app/web").NamedSince["n"] == since, "%+v", c)
	}
}
