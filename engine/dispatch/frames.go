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
)

// A frame is a compressed piece of a message, which many nodes can share. Protobuf decodes concatenated messages as
// one, and appends their lists. So a frame is built by joining encoded rows, and a node's message by joining frames.

// encodedRow is an api.Endpoints with one row, or with its removal.
type encodedRow struct {
	rowKey
	bytes     []byte
	isRemoval bool
	digest    uint64 // 0 for a removal
}

// encodeRow returns a row as the view has it.
func (b builder) encodeRow(key rowKey) *encodedRow {
	m := b.buildRows(key)
	removals := len(m.RemovedEndpoints) + len(m.RemovedServices) + len(m.RemovedNetworks) + len(m.RemovedCertificates)
	r := &encodedRow{rowKey: key, bytes: encode(m), isRemoval: removals > 0}
	if !r.isRemoval {
		r.digest = resume.Sum(r.bytes)
	}
	return r
}

// encode returns the same bytes for equal messages.
func encode(m proto.Message) []byte {
	b, _ := proto.MarshalOptions{Deterministic: true}.Marshal(m) // the strings of the raft log are valid UTF-8
	return b
}

func frameOf(m *api.Endpoints) packed.Frame {
	return packed.NewFrame(&api.EngineMessage{Kind: &api.EngineMessage_Endpoints{Endpoints: m}})
}

// frameCache holds the frames of the same rows for each variant. The zero value is empty.
type frameCache map[variant]packed.Frame

func (c *frameCache) getOrBuild(v variant, build func(variant) packed.Frame) packed.Frame {
	frame, isCached := (*c)[v]
	if !isCached {
		if *c == nil {
			*c = frameCache{}
		}
		frame = build(v)
		(*c)[v] = frame
	}
	return frame
}

// stamp returns the digest of a topic's rows. A node that reconnects with the current stamp keeps its rows.
func (c *topicContent) stamp(v variant) *api.Stamp {
	return &api.Stamp{Part: c.stampID, Digest: c.digest + v.stampOffset()}
}

// tableField is the number of the endpoint table in an api.EngineMessage.
const tableField = 8

// frameWith returns some rows of a topic, with its stamp. The frame is empty if there are no rows.
func (c *topicContent) frameWith(rows []*encodedRow, v variant) packed.Frame {
	if len(rows) == 0 {
		return packed.Frame{}
	}
	slices.SortFunc(rows, func(a, b *encodedRow) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.id, b.id))
	})
	joined := encode(&api.Endpoints{Stamps: []*api.Stamp{c.stamp(v)}})
	for i, r := range rows {
		if i == 0 || r != rows[i-1] { // a row is there twice if it changed in the round in which it joined the topic
			joined = append(joined, r.bytesFor(v)...)
		}
	}
	// The rows are already encoded, so the api.EngineMessage around them is written by hand.
	tag := protowire.AppendTag(nil, tableField, protowire.BytesType)
	return packed.Compress(protowire.AppendBytes(tag, joined))
}

// firstFrame returns what a node gets when it subscribes to the topic, given the stamps from its last session.
func (c *topicContent) firstFrame(v variant, offered stamps) packed.Frame {
	if offered.has(c.stamp(v)) {
		return c.keepFrames.getOrBuild(v, c.buildKeepFrame)
	}
	return c.fullFrames.getOrBuild(v, c.buildFullFrame)
}

func (c *topicContent) buildFullFrame(v variant) packed.Frame {
	var all []*encodedRow
	for _, group := range c.groups {
		all = slices.AppendSeq(all, maps.Values(group.rows))
	}
	return c.frameWith(all, v)
}

// buildKeepFrame returns the frame that tells a node which of its rows it can keep.
func (c *topicContent) buildKeepFrame(v variant) packed.Frame {
	kept := &api.KeptRows{}
	for name, group := range c.groups {
		switch {
		case len(group.rows) == 0:
			// An empty group adds nothing to the stamp. If it were named, the node would keep any outdated rows
			// of that service that it has from another topic.
			continue
		case name == networksGroup:
			kept.Networks = true
		case name == routingGroup:
			kept.Routing = true
		default:
			kept.Services = append(kept.Services, name)
		}
	}
	slices.Sort(kept.Services)
	return frameOf(&api.Endpoints{Kept: kept, Stamps: []*api.Stamp{c.stamp(v)}})
}
