package endpoints

import (
	"maps"

	"orch/engine/api"
)

// keep takes those rows from the previous table that a full one leaves out, as the node has them already.
func (t *table) keep(previous *table, kept *api.KeptRows) {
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
