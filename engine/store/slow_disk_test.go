package store_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"orch/engine/store"
)

// slowDisks can block the writes of members.
type slowDisks struct {
	mu      sync.Mutex
	id      string // whose writes block
	waiting bool   // a write was blocked
	free    chan struct{}
}

// newSlowGroup returns a cluster whose disks can be blocked.
func newSlowGroup(t *testing.T, timing store.Timing, ids ...string) (*group, *slowDisks) {
	t.Helper()
	g, d := newGroup(t, timing), &slowDisks{}
	for _, id := range ids {
		g.fail = func() error {
			d.mu.Lock()
			blocked, free := d.id == id, d.free
			d.waiting = d.waiting || blocked
			d.mu.Unlock()
			if blocked {
				<-free
			}
			return nil
		}
		g.add(t, id)
	}
	g.form(t)
	return g, d
}

// block blocks the writes of m until release is called.
func (d *slowDisks) block(m *member) (release func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	free := make(chan struct{})
	d.id, d.free, d.waiting = m.id, free, false
	return sync.OnceFunc(func() { close(free) })
}

func (d *slowDisks) isWaiting() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.waiting
}

// A follower answers heartbeats while it waits for its disk, so its leader keeps the majority.
func TestSlowDiskAnswersHeartbeats(t *testing.T) {
	t.Parallel()
	g, disks := newSlowGroup(t, patient, "a", "b")
	leader := g.leader(t)
	follower := g.others(leader)[0]
	release := disks.block(follower)
	defer release()
	proposed := make(chan error, 1)
	go func() {
		_, err := leader.store().Propose(t.Context(), putNode("slow"))
		proposed <- err
	}()
	eventually(t, disks.isWaiting)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	blocked := time.Now()
	for range 5 {
		if err := leader.store().Verify(ctx); err != nil {
			t.Fatal(err)
		}
	}
	if follower.store().LeaderContact().Before(blocked) {
		t.Error("the heartbeats don't count as contact")
	}
	release()
	if err := <-proposed; err != nil {
		t.Error(err)
	}
}
