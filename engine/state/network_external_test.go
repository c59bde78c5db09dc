package state_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/state"
)

func TestANetworkBecomesExternal(t *testing.T) {
	for _, c := range []struct {
		set                        uint32
		stopped, hasTask, switches bool
	}{
		{set: 14, stopped: true, switches: true},
		{set: 14, stopped: true, hasTask: true},
		{set: 14},
		{set: 13, stopped: true},
	} {
		h := &history{T: t, State: state.New(), set: c.set}
		const web = `services {name: "web" task {networks: "n"}}`
		h.declare(`networks {name: "n"} ` + web)
		version := h.View().Service("app/web").Version
		if c.hasTask {
			h.applyText(`changes {put_slots {id: "app/web.1" service_id: "app/web"}
				create {id: "app/web.1#1" slot_id: "app/web.1" service_id: "app/web" version: %q}}`, version)
		}
		if c.stopped {
			h.applyText(`set_stack {name: "app" action: "stop"}`)
		}
		h.declare(`networks {name: "n" external: true} ` + web)
		require.Equal(t, c.switches, len(h.View().ExternalNetworks("app/web", version)) == 1, "%+v", c)
		require.Equal(t, c.switches, len(h.View().Service("app/web").Addresses) == 0, "%+v", c)
	}
}
