package state_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/testproto"
)

// snapshotOf returns a snapshot of encoded records, without the help of WriteRaftSnapshot.
func snapshotOf(t testing.TB, format state.Format, records ...[]byte) []byte {
	out := protowire.AppendBytes([]byte("orchsnap"), encode(t, &api.SnapshotHeader{Format: uint32(format)}))
	for _, r := range append(records, nil) {
		out = protowire.AppendBytes(out, r)
	}
	return binary.BigEndian.AppendUint32(out, crc32.Checksum(out, crc32.MakeTable(crc32.Castagnoli)))
}

func encode(t testing.TB, m proto.Message) []byte {
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// TestEveryTableIsRestored restores a row with all fields for each field of Record, and saves them again, byte for
// byte. A table without such a field makes every snapshot panic, also this one.
func TestEveryTableIsRestored(t *testing.T) {
	var fields []protoreflect.FieldDescriptor
	for all, i := (&api.Record{}).ProtoReflect().Descriptor().Fields(), 0; i < all.Len(); i++ {
		fields = append(fields, all.Get(i))
	}
	slices.SortFunc(fields, func(a, b protoreflect.FieldDescriptor) int { return int(a.Number() - b.Number()) })
	var records [][]byte
	for _, f := range fields {
		r := &api.Record{}
		testproto.Full(r.ProtoReflect().Mutable(f).Message().Interface())
		records = append(records, encode(t, r))
		if err := state.New().Restore(bytes.NewReader(snapshotOf(t, 1, encode(t, r)))); err != nil {
			t.Errorf("Record.%s: %v", f.Name(), err)
		}
	}
	s := state.New()
	if err := s.Restore(bytes.NewReader(snapshotOf(t, 1, records...))); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(snapshot(t, s), snapshotOf(t, s.View().Format(), records...)) {
		t.Error("the rows are saved differently than they were restored")
	}
}

func TestBadRecords(t *testing.T) {
	node := encode(t, &api.Record{Row: &api.Record_Node{Node: &api.Node{Id: "a"}}})
	for want, record := range map[string][]byte{
		"unknown table": protowire.AppendBytes(protowire.AppendTag(nil, 999, protowire.BytesType), nil),
		"of one row":    slices.Concat(node, node),
		"consist of":    node[:len(node)-1],
		"has no id":     encode(t, &api.Record{Row: &api.Record_Node{Node: &api.Node{}}}),
	} {
		err := state.New().Restore(bytes.NewReader(snapshotOf(t, 1, record)))
		if !strings.Contains(errText(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func BenchmarkSnapshot(b *testing.B) {
	var records [][]byte
	for i := range 20_000 {
		slot := fmt.Sprintf("app/web.%05d", i)
		records = append(records, encode(b, &api.Record{Row: &api.Record_Task{Task: &api.Task{
			Id: slot + "#1", SlotId: slot, ServiceId: "app/web", NodeId: "a", Status: &api.TaskStatus{Ready: true},
		}}}))
	}
	s, whole := state.New(), snapshotOf(b, 1, records...)
	b.Run("restore", func(b *testing.B) {
		for b.Loop() {
			if err := s.Restore(bytes.NewReader(whole)); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("write", func(b *testing.B) {
		for b.Loop() {
			snapshot(b, s)
		}
	})
}
