package dispatch

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
)

// variant says how the rows of the endpoint table are adapted for a node. Nodes with the same variant share their
// frames and stamps. All nodes that serve no routes have the zero value.
type variant struct {
	servesRoutes bool   // otherwise it gets neither routes nor their secrets
	isDraining   bool   // the health path of its routes has to fail
	commandSet   uint16 // the newest one whose options of routes its agent understands
}

func variantOf(n *api.Node) variant {
	if !api.ServesRoutes(n.GetLabels()) {
		return variant{}
	}
	return variant{
		servesRoutes: true,
		isDraining:   n.GetAvailability() == api.NodeDrain,
		commandSet:   uint16(min(state.AgentSet(n), state.CommandSet)),
	}
}

// stampOffset returns a number that is added to stamps. It differs for each variant and for each command set of the
// engine, because both decide which bytes a node gets for the same rows.
func (v variant) stampOffset() uint64 {
	offset := uint64(v.commandSet)<<16 | state.CommandSet
	if v.isDraining {
		offset |= 1 << 31
	}
	return offset
}

// limitRoutes reduces the routes in a service's row to what the nodes of a variant can serve.
func limitRoutes(s *api.EndpointService, v variant) {
	if !v.servesRoutes {
		s.Routes = nil
		s.Secrets, s.Configs = nil, nil
		return
	}
	s.Routes = routesFor(uint32(v.commandSet), s.Routes)
}

// bytesFor returns the row as the nodes of a variant get it.
func (r *encodedRow) bytesFor(v variant) []byte {
	switch {
	case r.kind == routingRow && v.isDraining: // decoding merges the two messages
		return slices.Concat(r.bytes, encode(&api.Endpoints{Routing: &api.EndpointRouting{Draining: true}}))
	case r.kind == serviceRow && (!v.servesRoutes || v.commandSet < state.CommandSet):
		m := &api.Endpoints{}
		if err := proto.Unmarshal(r.bytes, m); err != nil {
			panic(err) // encode wrote it
		}
		for _, s := range m.Services {
			limitRoutes(s, v)
		}
		return encode(m)
	}
	return r.bytes
}
