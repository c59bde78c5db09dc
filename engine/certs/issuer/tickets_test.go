package issuer

import (
	"bytes"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"orch/engine/api"
	"orch/engine/security/seal"
	"orch/engine/state"
)

// tickets returns the keys of session tickets, and checks that the state has them only sealed.
func tickets(t *testing.T, m *memory, key seal.Key) (all []string) {
	t.Helper()
	var snapshot bytes.Buffer
	if err := m.View().WriteRaftSnapshot(&snapshot); err != nil {
		t.Fatal(err)
	}
	for _, sealed := range m.View().TicketKeys().GetKeys() {
		clear, err := key.Open(state.TicketKey, sealed)
		if err != nil || len(clear) != 32 {
			t.Errorf("a key of %d bytes: %v", len(clear), err)
		}
		if bytes.Contains(snapshot.Bytes(), clear) {
			t.Error("the state has a key in plain text")
		}
		all = append(all, string(clear))
	}
	return all
}

// Without routes that serve HTTPS, the loop writes nothing. With one, it writes once each 12 h, and nodes that have
// only the earlier keys understand the tickets by the new ones.
func TestTicketKeysRotate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, key := newMemory(), seal.NewKey()
		go m.Lead(t.Context(), leader(m, newAuthority(t), key).Run)
		time.Sleep(48 * time.Hour)
		m.declare(t, &api.RouteSpec{Host: "a.test", Path: "/", Port: 80, Tls: api.TLSOff})
		time.Sleep(48 * time.Hour)
		if n := m.View().Index(); n != 1 {
			t.Errorf("%d entries in the log, want only the release", n)
		}
		m.declare(t, &api.RouteSpec{Host: "a.test", Path: "/", Port: 80, Tls: api.TLSSecret})
		time.Sleep(time.Hour)
		before, index := tickets(t, m, key), m.View().Index()
		if len(before) != 2 || index != 3 {
			t.Fatalf("at first %d keys, and %d entries", len(before), index)
		}
		for range 10 {
			time.Sleep(12 * time.Hour)
			now := tickets(t, m, key)
			if index++; m.View().Index() != index {
				t.Errorf("%d entries, want %d", m.View().Index(), index)
			}
			if len(now) != 3 || now[0] != before[1] || now[2] != before[0] || slices.Contains(before, now[1]) {
				t.Errorf("from %x to %x", before, now)
			}
			before = now
		}
		m.declare(t)
		time.Sleep(time.Minute)
		if k := m.View().TicketKeys(); k != nil {
			t.Errorf("without routes: %v", k)
		}
	})
}
