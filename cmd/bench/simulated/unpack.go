package simulated

import (
	"cmp"
	"runtime"
	"sync"

	"github.com/klauspost/compress/zstd"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

var (
	decoder, _ = zstd.NewReader(nil) // fails only on wrong options
	buffers    = sync.Pool{New: func() any { return new([]byte) }}
	// decoding limits how many nodes decode at once, so that the others can send their heartbeats.
	decoding = make(chan struct{}, max(runtime.GOMAXPROCS(0)-1, 1))
)

// Numbers of fields in EngineMessage and Endpoints.
const tableField, fullField, epochField, endpointField, removedField, stampField = 8, 1, 2, 5, 6, 14

// unpack is like packed.Unpack, but only counts the rows of the endpoint table. Decoding them for all nodes would take
// several times the engine's CPU time.
func (f *Fleet) unpack(m *api.EngineMessage) (_ *api.EngineMessage, err error) {
	if m.GetPacked() == nil {
		return m, nil
	}
	decoding <- struct{}{}
	defer func() { <-decoding }()
	b := buffers.Get().(*[]byte)
	defer buffers.Put(b)
	if *b, err = decoder.DecodeAll(m.GetPacked(), (*b)[:0]); err != nil {
		return nil, err
	}
	if first, _, _ := protowire.ConsumeTag(*b); first != tableField {
		return m, proto.Unmarshal(*b, m)
	}
	table, rows := &api.Endpoints{}, 0
	fields(*b, func(_ protowire.Number, value []byte) {
		part, _ := protowire.ConsumeBytes(value)
		fields(part, func(n protowire.Number, value []byte) {
			switch n {
			case fullField:
				table.Full = true
			case epochField:
				table.Epoch, _ = protowire.ConsumeVarint(value)
			case endpointField, removedField:
				rows++
			case stampField:
				encoded, _ := protowire.ConsumeBytes(value)
				stamp := &api.Stamp{}
				table.Stamps, err = append(table.Stamps, stamp), cmp.Or(err, proto.Unmarshal(encoded, stamp))
			}
		})
	})
	f.mu.Lock()
	defer f.mu.Unlock()
	f.seen.Endpoints += rows
	if !table.Full && rows > 0 {
		f.seen.Updates++
	}
	return &api.EngineMessage{Kind: &api.EngineMessage_Endpoints{Endpoints: table}}, err
}

// fields calls each with the fields of a valid encoded message.
func fields(b []byte, each func(n protowire.Number, value []byte)) {
	for len(b) > 0 {
		n, kind, tag := protowire.ConsumeTag(b)
		end := tag + protowire.ConsumeFieldValue(n, kind, b[tag:])
		each(n, b[tag:end])
		b = b[end:]
	}
}
