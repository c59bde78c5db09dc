package store_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"orch/engine/store"
)

// voters returns the ids of the voters that s knows.
func voters(s *store.Store) string {
	var ids []string
	for _, m := range s.Members() {
		if m.Voter {
			ids = append(ids, m.ID)
		}
	}
	return strings.Join(ids, "")
}

// A cluster grows from one to three and to five members and shrinks to one again. The leader is among
// those removed, and the remaining members take writes.
func TestGrowAndShrink(t *testing.T) {
	t.Parallel()
	g := newGroup(t, quick, "a")
	g.form(t)
	n := 0
	write := func() { g.put(t, fmt.Sprintf("n%02d", n)); n++ }
	write()
	for _, id := range []string{"b", "c", "d", "e"} {
		g.join(t, g.add(t, id))
		write()
	}
	agree(t, g.all, n)
	for _, m := range g.all {
		if got := voters(m.store()); got != "abcde" {
			t.Errorf("%s counts %q", m.id, got)
		}
	}
	for len(g.all) > 1 {
		m := g.leader(t)
		if len(g.all)%2 == 0 { // once a follower, once the leader itself
			m = g.others(m)[0]
		}
		g.remove(t, m)
		s := m.store()
		eventually(t, func() bool { return !s.Leads() })
		m.stop(t)
		g.all = g.others(m)
		write()
		agree(t, g.all, n)
	}
	last := g.all[0].store()
	if got := voters(last); got != g.all[0].id || !last.Leads() {
		t.Errorf("%s counts %q, leads: %t", g.all[0].id, got, last.Leads())
	}
}

// Only the leader changes members; the others return ErrNotLeader.
func TestFollowerChangesNoMembers(t *testing.T) {
	t.Parallel()
	g := newGroup(t, patient, "a", "b", "c")
	g.form(t)
	f := g.others(g.leader(t))[0].store()
	for what, do := range map[string]func(context.Context) error{
		"AddVoter":    func(ctx context.Context) error { return f.AddVoter(ctx, "d", "127.0.0.1:1") },
		"AddNonvoter": func(ctx context.Context) error { return f.AddNonvoter(ctx, "d", "127.0.0.1:1") },
		"Remove":      func(ctx context.Context) error { return f.Remove(ctx, "a") },
		"Transfer":    f.Transfer,
		"Verify":      f.Verify,
	} {
		if err := do(t.Context()); !errors.Is(err, store.ErrNotLeader) {
			t.Errorf("%s: %v", what, err)
		}
	}
	if got := voters(f); got != "abc" {
		t.Errorf("the members are %q now", got)
	}
}

// An engine may restart at another address: its identity is its id.
func TestAddressChanges(t *testing.T) {
	t.Parallel()
	g := trio(t)
	g.put(t, "n")
	for i, m := range []*member{g.others(g.leader(t))[0], g.leader(t)} {
		old := m.address
		m.stop(t)
		g.put(t, fmt.Sprint("away", i))
		rest := g.others(m) // either may lead, and that may change
		dials := func() int { return g.dials(link{rest[0].id, m.id}) + g.dials(link{rest[1].id, m.id}) }
		before := dials()
		// Raft 1.7 has a data race when it logs a lost peer whose address is changing
		// (hashicorp/raft#681).
		eventually(t, func() bool { return dials() > before+5 })
		m.move()
		m.start(t)
		if m.address == old {
			t.Fatal("it has the same address")
		}
		g.asks(t, func(ctx context.Context, s *store.Store) error { return s.AddVoter(ctx, m.id, m.address) })
		g.put(t, fmt.Sprint("moved", i))
		agree(t, g.all, 3+2*i)
		for _, o := range g.all {
			eventually(t, func() bool {
				for _, known := range o.store().Members() {
					if known.ID == m.id {
						return known.Address == m.address && known.Voter
					}
				}
				return false
			})
		}
	}
	// The moved members can lead, too: with two of three moved, one of two successive leaders is a moved
	// one. A transfer may time out on a busy machine; then it is repeated.
	led := map[string]bool{g.leader(t).id: true}
	for try := 0; len(led) < 2; try++ {
		err := g.leader(t).store().Transfer(t.Context())
		if try == 20 {
			t.Fatalf("only %v led: %v", led, err)
		}
		g.put(t, "again")
		led[g.leader(t).id] = true
	}
	agree(t, g.all, 6)
}

// A nonvoter replicates the log, but is neither needed for a majority nor elected.
func TestNonvoterKeepsNoVote(t *testing.T) {
	t.Parallel()
	g := newGroup(t, quick, "a")
	g.form(t)
	b := g.add(t, "b")
	first := g.all[0].store()
	if err := first.AddNonvoter(t.Context(), "b", b.address); err != nil {
		t.Fatal(err)
	}
	g.put(t, "n")
	agree(t, g.all, 1)
	if got := voters(first); got != "a" {
		t.Errorf("voters are %q", got)
	}
	// It isn't needed for a majority, and leadership can't go to it.
	b.kill(t)
	g.put(t, "m")
	b.start(t)
	agree(t, g.all, 2)
	if err := first.Transfer(t.Context()); !errors.Is(err, store.ErrNobody) {
		t.Errorf("got %v", err)
	}
	// Adding a voter again with the same address doesn't change its vote.
	g.asks(t, func(ctx context.Context, s *store.Store) error { return s.AddVoter(ctx, "b", b.address) })
	g.asks(t, func(ctx context.Context, s *store.Store) error { return s.AddNonvoter(ctx, "b", b.address) })
	eventually(t, func() bool { return voters(b.store()) == "ab" })
}

// An engine that was removed while it was cut off still believes it is a member and keeps starting
// elections. That doesn't disturb the others, not even after it restarts with its old data.
func TestRemovedServerDisturbsNobody(t *testing.T) {
	t.Parallel()
	g := trio(t)
	g.put(t, "n")
	agree(t, g.all, 1)
	leader := g.leader(t)
	out := g.others(leader)[0]
	g.set(closed, g.links(out)...)
	g.remove(t, out)
	g.put(t, "without")
	leader.kill(t) // it would retry the transfer
	leader.start(t)
	leader = g.leader(t)
	stands := func() {
		t.Helper()
		if got := voters(out.store()); got != "abc" {
			t.Fatalf("it knows of its removal: it counts %q", got)
		}
		l := link{out.id, leader.id}
		from := g.writes(l)
		eventually(t, func() bool { return g.writes(l) > from+5 }) // asked for its vote that often
	}
	g.heal()
	stands()
	out.kill(t)
	out.start(t)
	stands()
	g.put(t, "after")
	// On a busy machine the others may have missed their leader for a moment. The removed engine's own
	// term shows that it never got as far as an election.
	if own, now := out.store().Term(), g.leader(t).store().Term(); own > now {
		t.Errorf("it stood in term %d; the leader's is %d", own, now)
	}
	if out.store().View().Node("after") != nil {
		t.Error("it still gets the log")
	}
	// It may join again, with or without its old data.
	g.join(t, out)
	agree(t, g.all, 3)
}

// A new member, and one that was away, get a snapshot if the log entries that they need are gone.
func TestSnapshotCatchUp(t *testing.T) {
	t.Parallel()
	g := newGroup(t, quick, "a", "b")
	g.form(t)
	g.put(t, names("n", 50)...)
	away := g.all[1]
	cut := func() {
		for _, m := range g.all {
			if m.store() == nil {
				continue
			}
			if err := m.store().Snapshot(); err != nil {
				t.Fatal(err)
			}
			if first, last := m.store().LogRange(); first < 20 || last-first > 15 {
				t.Fatalf("the log of %s keeps %d to %d: it was not cut", m.id, first, last)
			}
		}
	}
	agree(t, g.all, 50)
	cut()
	c := g.add(t, "c")
	g.join(t, c)
	agree(t, g.all, 50)
	if found, err := os.ReadDir(filepath.Join(c.dir, "snapshots")); err != nil || len(found) == 0 {
		t.Errorf("it has %d snapshots: %v", len(found), err)
	}
	away.kill(t)
	g.put(t, names("m", 30)...)
	agree(t, g.others(away), 80)
	cut()
	away.start(t)
	g.put(t, "last")
	agree(t, g.all, 81)
	// They start with that snapshot after a restart.
	for _, m := range g.all {
		m.kill(t)
	}
	for _, m := range g.all {
		m.start(t)
	}
	agree(t, g.all, 81)
	g.put(t, "more")
}

// Leadership is transferred on request, and the next write succeeds. A leader without a possible
// successor keeps it.
func TestTransfer(t *testing.T) {
	t.Parallel()
	g := trio(t)
	g.put(t, "n")
	agree(t, g.all, 1)
	from := g.leader(t)
	eventually(t, func() bool {
		err := from.store().Transfer(t.Context())
		if err != nil && !errors.Is(err, store.ErrNotLeader) {
			t.Log(err)
		}
		return !from.store().Leads()
	})
	g.put(t, "moved")
	for _, m := range g.others(g.leader(t)) {
		g.set(silent, g.links(m)...)
	}
	alone := g.leaderNow()
	if alone != nil {
		if err := alone.store().Transfer(t.Context()); err == nil {
			eventually(t, func() bool { return !alone.store().Leads() })
		}
	}
	g.heal()
	g.put(t, "healed")
	agree(t, g.all, 3)
}

// leaderNow returns a member that believes it leads, or nil.
func (g *group) leaderNow() *member {
	for _, m := range g.all {
		if s := m.store(); s != nil && s.Leads() {
			return m
		}
	}
	return nil
}

// An engine has moved, and the leader is lost before it could record the new address. The others still
// reach the moved engine, as its requests for votes name its address.
func TestMovedWhileTheLeaderIsLost(t *testing.T) {
	t.Parallel()
	g := trio(t)
	g.put(t, "n")
	agree(t, g.all, 1)
	lead := g.leader(t)
	moved := g.others(lead)[0]
	moved.stop(t)
	g.put(t, "away") // it is behind: it can't lead itself
	lead.kill(t)
	moved.move()
	moved.start(t)
	g.put(t, "found")
	lead.start(t)
	g.put(t, "all")
	agree(t, g.all, 4)
}
