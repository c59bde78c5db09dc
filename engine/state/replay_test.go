package state_test

import (
	"bytes"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"pgregory.net/rapid"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/testneed"
)

// TestReplay checks that two engines that apply a log get equal states and results, also if one of them is restored
// from a snapshot on the way. Whatever a command contains, Apply doesn't panic, and a refused command changes nothing.
func TestReplay(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		log := logs.Draw(t, "log")
		at := drawer{T: t}.evenly("snapshot at", len(log))
		a, b := state.New(), state.New()
		for i, e := range log {
			if i == at {
				if err := b.Restore(bytes.NewReader(snapshot(t, b))); err != nil {
					t.Fatal(err)
				}
			}
			before := a.View().Fork()
			x, y := a.Apply(uint64(i+1), e.command()), b.Apply(uint64(i+1), e.command())
			if x.Err != nil && !bytes.Equal(rows(snapshot(t, before)), rows(snapshot(t, a))) {
				t.Fatalf("entry %d is refused with %q, and changed something", i+1, x.Err)
			}
			if errText(x.Err) != errText(y.Err) || x.Release != y.Release ||
				!slices.EqualFunc(x.Deltas, y.Deltas, isSameDelta) {
				t.Fatalf("entry %d: one engine has %v, another %v", i+1, x, y)
			}
		}
		last := snapshot(t, a)
		if !bytes.Equal(last, snapshot(t, b)) {
			t.Fatal("the states differ")
		}
		if err := b.Restore(bytes.NewReader(last)); err != nil {
			t.Fatal(err)
		}
	})
}

func isSameDelta(a, b state.Delta) bool {
	message := func(row any) proto.Message { m, _ := row.(proto.Message); return m }
	return proto.Equal(message(a.Before), message(b.Before)) && proto.Equal(message(a.After), message(b.After))
}

// TestRowsAreImmutable checks that rows which were returned earlier never change.
func TestRowsAreImmutable(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := state.New()
		type kept struct{ row, copy proto.Message }
		var all []kept
		for i, e := range logs.Draw(t, "log") {
			for _, d := range s.Apply(uint64(i+1), e.command()).Deltas {
				if m, ok := d.After.(proto.Message); ok {
					all = append(all, kept{m, proto.Clone(m)})
				}
			}
		}
		for _, k := range all {
			if !proto.Equal(k.row, k.copy) {
				t.Fatalf("changed after it was handed out: %v\nwas: %v", k.row, k.copy)
			}
		}
	})
}

// TestLogsCoverApply checks what the tests above are given: every command set, mostly the newest; every kind of
// command, so that it takes effect; and rows for every table.
func TestLogsCoverApply(t *testing.T) {
	testneed.Time(t)
	sets, drawn := map[uint32]int{}, 0
	effective, written := map[protoreflect.Name]int{}, map[protoreflect.FullName]int{}
	for seed := range 300 { // enough that new fields, which shift all draws, leave no kind out
		s, log := state.New(), logs.Example(seed)
		for i, e := range log {
			c := e.command()
			r := s.Apply(uint64(i+1), c)
			if i < len(prelude) && proto.Equal(e.command(), prelude[i]) {
				continue
			}
			sets[c.Version]++
			drawn++
			for _, d := range r.Deltas {
				row, _ := d.After.(proto.Message)
				written[proto.MessageName(row)]++
				// An audit entry is the effect of Audited only.
				_, isAudit := row.(*api.AuditEntry)
				if c.Version == state.CommandSet && isAudit == (c.GetAudited() != nil) {
					effective[c.ProtoReflect().WhichOneof(kinds.Get(0).ContainingOneof()).Name()]++
				}
			}
		}
	}
	for set := range uint32(state.CommandSet + 1) {
		if sets[set] == 0 || set == state.CommandSet && sets[set] < drawn/2 {
			t.Errorf("%d of %d commands are of set %d", sets[set], drawn, set)
		}
	}
	for i := range kinds.Len() {
		if name := kinds.Get(i).Name(); effective[name] == 0 {
			t.Errorf("no drawn %s changes anything: give it a case in aim", name)
		}
	}
	tables := (&api.Record{}).ProtoReflect().Descriptor().Fields()
	for i := range tables.Len() {
		if name := tables.Get(i).Message().FullName(); written[name] == 0 {
			t.Errorf("no drawn command writes a %s", name)
		}
	}
}
