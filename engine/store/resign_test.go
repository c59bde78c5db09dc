package store_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"orch/engine/store"
)

// A leader whose disk takes no writes is replaced and knows the new leader. Once the disk takes writes,
// it is a follower.
func TestLeaderThatCannotWriteIsReplaced(t *testing.T) {
	t.Parallel()
	var broken atomic.Pointer[string] // id of the member whose disk fails
	g := newGroup(t, quick)
	for _, id := range []string{"a", "b", "c"} {
		g.fail = func() error {
			if who := broken.Load(); who != nil && *who == id {
				return errors.New("input/output error")
			}
			return nil
		}
		g.add(t, id)
	}
	g.form(t)
	g.put(t, "before")
	old := g.leader(t)
	broken.Store(&old.id)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, err := old.store().Propose(ctx, putNode("lost")); !errors.Is(err, store.ErrLost) {
		t.Errorf("the leader's disk is broken: %v", err)
	}
	if old.store().Trouble() == nil {
		t.Error("it doesn't know")
	}
	g.put(t, "meanwhile")
	if g.leader(t) == old {
		t.Fatal("it leads on")
	}
	g.awaitFollowing(t, old)
	if old.store().Leads() {
		t.Error("it counts as the leader still")
	}
	broken.Store(nil)
	eventually(t, func() bool { return old.store().View().Node("meanwhile") != nil && old.store().Trouble() == nil })
	g.put(t, "after")
	eventually(t, func() bool { return old.store().View().Node("after") != nil })
}

// TransferTo hands leadership to one of the named engines.
func TestTransferTo(t *testing.T) {
	t.Parallel()
	g := newGroup(t, patient, "a", "b", "c")
	g.form(t)
	for range 3 {
		from := g.leader(t)
		to := g.others(from)[1]
		eventually(t, func() bool { // the others answer in a moment
			return from.store().TransferTo(t.Context(), "nobody", to.id) == nil
		})
		eventually(t, to.store().Leads)
		if err := to.store().TransferTo(t.Context(), "nobody"); !errors.Is(err, store.ErrNobody) {
			t.Errorf("to nobody: %v", err)
		}
	}
}
