package dispatch

import (
	"cmp"
	"maps"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/api/packed"
	"orch/engine/api/resume"
	"orch/engine/state"
)

// This file has the leader's copy of the endpoint table (feed.go has the overview). Nodes subscribe to topics, such as
// the services on one network. A cell is one encoded row, a listing has the cells of one service, and a part has the
// listings of one topic. A listing can be in several parts. A stamp is the digest of a part, with which a node that
// reconnects shows what it has. An edge is a node's variant of the rows: its agent's command set, or 0 if it serves no
// routes, with one more bit for a drain.
//
// The code relies on two properties:
//   - The digest of a listing or a part is the sum of its cells' digests. So when one row changes, adding the
//     difference updates them, without reading the other rows.
//   - Protobuf decodes concatenated messages as one, and appends their lists. So each cell is a whole api.Endpoints
//     with one row, and a message is built by joining bytes.

// listing is the rows of a service and of its tasks, as nodes have been told them. Nodes only get rows from listings,
// never from the view, which may be newer. So all nodes with the same stamp of a topic have the same rows of it.
type listing struct {
	cells  map[string]*cell // by the id of the row
	sum    uint64           // of their digests
	parts  []*part          // that it is in
	rivals []string         // ids of the services whose routes match the same requests; their rows travel together
}

// The rows that belong to no service are listed under these names. The id of a service has a slash.
const (
	networksListing = "networks"
	routingListing  = "routing" // with the certificates
)

// cell is a row, or its removal, as an encoded api.Endpoints with all routes. forEdge derives the other variants.
type cell struct {
	row
	encoded []byte
	digest  uint64 // 0 for a removal
}

// cellOf returns a row as the view has it. If the row no longer exists, the cell tells nodes to remove it.
func (a assigner) cellOf(r row) (c *cell, exists bool) {
	m := a.table(r)
	c = &cell{row: r, encoded: encode(m)}
	if len(m.RemovedEndpoints)+len(m.RemovedServices)+len(m.RemovedNetworks)+len(m.RemovedCertificates) > 0 {
		return c, false
	}
	c.digest = resume.Sum(c.encoded)
	return c, true
}

// encode returns the same bytes for equal messages.
func encode(m proto.Message) []byte {
	b, _ := proto.MarshalOptions{Deterministic: true}.Marshal(m) // the strings of the raft log are valid UTF-8
	return b
}

// forEdge returns the encoded row as the nodes with an edge get it.
func (c *cell) forEdge(edge uint32) []byte {
	isDraining := edge&drainingEdge != 0
	set := edge &^ drainingEdge
	if c.kind == routingRow && isDraining { // decoding merges the two messages
		return slices.Concat(c.encoded, encode(&api.Endpoints{Routing: &api.EndpointRouting{Draining: true}}))
	}
	// Only services have routes, and an agent that is up to date serves them as they are.
	if c.kind != serviceRow || set == state.CommandSet {
		return c.encoded
	}
	m := &api.Endpoints{}
	if err := proto.Unmarshal(c.encoded, m); err != nil {
		panic(err) // encode wrote it
	}
	for _, s := range m.Services {
		limitRoutes(s, set)
	}
	return encode(m)
}

// refresh takes the rows that have changed from the view, and passes them on to the parts that have them.
// It uses up f.touched and f.entered, which changes.go has filled, and fills f.changed with the rows to send.
func (f *feed) refresh() {
	f.touchRivals() // first, because it adds to f.touched and f.entered
	for r, l := range f.touched {
		c, exists := f.cellOf(r)
		difference := c.digest // it may wrap around, as the sums do
		if old := l.cells[r.id]; old != nil {
			difference -= old.digest
		}
		if exists {
			l.cells[r.id] = c
		} else {
			delete(l.cells, r.id)
		}
		l.sum += difference
		for _, p := range l.parts {
			p.sum += difference
			f.change(p, c)
		}
	}
	// If a service has joined another topic, all of its rows are new to that topic's subscribers.
	for _, e := range f.entered {
		for _, c := range e.listing.cells {
			f.change(e.part, c)
		}
	}
	f.touched, f.entered = map[row]*listing{}, nil
}

// change records that a row of a part has changed.
func (f *feed) change(p *part, c *cell) {
	p.whole, p.resumed = nil, nil // the cached frames are outdated
	if len(p.subscribers) > 0 {
		f.changed[p] = append(f.changed[p], c)
	}
}

// cells returns all rows of a part.
func (p *part) cells() (all []*cell) {
	for _, l := range p.listings {
		all = slices.AppendSeq(all, maps.Values(l.cells))
	}
	return all
}

// stamp returns the digest of a part's rows, as nodes with an edge get them. The edge and the engine's version are
// mixed in, because forEdge makes other bytes of the same cells if either differs.
func (p *part) stamp(edge uint32) *api.Stamp {
	variant := uint64(edge)<<16 + state.CommandSet // in separate bits, so that their changes can't cancel out
	return &api.Stamp{Part: p.key, Digest: p.sum + variant}
}

// tableField is the number of the endpoint table in an api.EngineMessage.
const tableField = 8

// frame returns rows of a part for nodes with an edge, with its stamp. It is empty if there are none.
func (p *part) frame(cells []*cell, edge uint32) packed.Frame {
	if len(cells) == 0 {
		return packed.Frame{}
	}
	slices.SortFunc(cells, func(a, b *cell) int { return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.id, b.id)) })
	table := encode(&api.Endpoints{Stamps: []*api.Stamp{p.stamp(edge)}})
	for i, c := range cells {
		if i == 0 || c != cells[i-1] { // a row is there twice if it changed in the round in which it joined the topic
			table = append(table, c.forEdge(edge)...)
		}
	}
	// The cells are already encoded, so the api.EngineMessage around them is written by hand.
	tag := protowire.AppendTag(nil, tableField, protowire.BytesType)
	return packed.Compress(protowire.AppendBytes(tag, table))
}

// resumedFrame tells nodes that have a part's current stamp which rows they can keep, instead of sending these again.
func (p *part) resumedFrame(edge uint32) packed.Frame {
	kept := &api.KeptRows{}
	for name, l := range p.listings {
		switch {
		case len(l.cells) == 0:
			// An empty listing adds nothing to the stamp. If it were named, the node would keep any outdated rows
			// of that service that it has from another topic.
			continue
		case name == networksListing:
			kept.Networks = true
		case name == routingListing:
			kept.Routing = true
		default:
			kept.Services = append(kept.Services, name)
		}
	}
	slices.Sort(kept.Services)
	return frameOf(&api.Endpoints{Kept: kept, Stamps: []*api.Stamp{p.stamp(edge)}})
}
