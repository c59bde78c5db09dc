package store_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"orch/engine/store"
)

// An engine that has tried in vain to hand over to one with a slow disk accepts changes when it leads again
// (hashicorp/raft#696).
func TestLeadsAgainAfterFailedHandovers(t *testing.T) {
	t.Parallel()
	g, disks := newSlowGroup(t, quick, "a", "b", "c")
	old := g.leader(t)
	slow := g.others(old)[0]
	release := disks.block(slow)
	defer release()
	go old.store().Propose(t.Context(), putNode("behind"))
	eventually(t, disks.isWaiting)
	attempts := 0
	eventually(t, func() bool {
		if err := old.store().TransferTo(t.Context(), slow.id); !errors.Is(err, store.ErrNotLeader) {
			attempts++
		}
		return attempts == 2 || !old.store().Leads()
	})
	g.set(silent, g.links(old)...)
	eventually(t, func() bool { return !old.store().Leads() })
	release()
	g.heal()
	eventually(t, func() bool {
		if m := g.leaderNow(); m != nil && m != old {
			_ = m.store().TransferTo(t.Context(), old.id)
		}
		_, err := old.store().Propose(t.Context(), putNode("again"))
		return err == nil
	})
	g.converge(t)
}

// A handover reaches the named engine although changes keep coming, so no election has to time out.
func TestHandoverDuringWrites(t *testing.T) {
	t.Parallel()
	g := newGroup(t, patient, "a", "b", "c")
	g.form(t)
	ctx, cancel := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	l := &ledger{}
	for w := range 3 {
		writers.Go(func() { g.write(ctx, fmt.Sprintf("w%d-", w), l, rand.New(rand.NewPCG(0, 0))) })
	}
	defer func() {
		cancel()
		writers.Wait()
	}()
	for range 6 {
		enough := l.count() + 5
		eventually(t, func() bool { return l.count() >= enough })
		from := g.leader(t)
		to := g.others(from)[0]
		eventually(t, func() bool { return from.store().TransferTo(ctx, to.id) == nil })
		eventually(t, to.store().Leads)
	}
}
