package render

import (
	"orch/engine/api"
)

// EngineNames returns engines and their addresses as part of a sentence.
func EngineNames(peers []*api.Peer) string {
	text := ""
	for i, p := range peers {
		if i > 0 {
			text += ", "
		}
		text += p.Name + " at " + p.Address
	}
	return text
}
