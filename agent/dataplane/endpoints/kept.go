package endpoints

import (
	"maps"

	"orch/engine/api"
)

// copyKeptRows completes the full table of a resumed session. The engine leaves out the parts that this node already
// has, and only names them in kept.
func (t *table) copyKeptRows(previous *table, kept *api.KeptRows) {
	for _, id := range kept.GetServices() {
		if s := previous.services[id]; s != nil {
			t.services[id] = s
			t.secrets[id] = previous.secrets[id]
		}
		for _, e := range previous.byService[id] {
			t.putEndpoint(e)
		}
	}
	if kept.GetNetworks() {
		maps.Copy(t.networks, previous.networks)
	}
	if kept.GetRouting() {
		t.routing = previous.routing
		maps.Copy(t.certificates, previous.certificates)
	}
}
