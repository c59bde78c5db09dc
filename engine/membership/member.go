// Package membership keeps an engine a member of its cluster. It creates the cluster, announces the engine to the
// leader, changes raft's voters, hands leadership over, and replaces a damaged log. See DESIGN.md beside this file.
package membership

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/membership/datadir"
	"orch/engine/membership/enroll"
	"orch/engine/membership/fitness"
	"orch/engine/membership/quorum"
	"orch/engine/security/ca"
	"orch/engine/store"
	"orch/internal/wake"
)

// Member is a running engine as one of raft's servers. Its methods may be called concurrently.
type Member struct {
	ID, Address, Version string
	Opened               time.Time // when the engine started
	Folder               *datadir.Folder
	Wallet               *ca.Wallet
	Store                *store.Store
	Enroll               *enroll.Server
	Clock                *fitness.Clock
	Fitness              fitness.Record
	Logger               *slog.Logger

	// Serving reports whether the engine leads and serves requests. That starts a little later than Store.Leads, which
	// only says that it has won the election.
	Serving func() bool
	// LacksImages reports whether another engine has yet to copy layers of images.
	LacksImages func(ctx context.Context, engine string) bool
	// Note adds an event, and reports whether it has. With dropRepeats, it drops one that equals a recent event.
	Note func(dropRepeats bool, event *api.Event) bool
	// Ready is called whenever another engine has responded as the leader.
	Ready func()
	// Changed is called when this host's membership may have changed. It may be nil.
	Changed func(*api.Membership)

	announcements announcements
	contact       atomic.Pointer[quorum.Contact] // nil: none; only the loop announce writes it
	damages       damages
	changing      sync.Mutex  // held while the leader decides on a change of raft's servers and makes it
	failed        wake.Signal // wakes watchFitness
}

// Run announces the engine, and watches its fitness and its clock, until ctx ends.
func (m *Member) Run(ctx context.Context) {
	var work sync.WaitGroup
	defer work.Wait()
	work.Go(func() { m.announce(ctx) })
	work.Go(func() { m.watchFitness(ctx) })
	m.Clock.Watch(ctx, m.Serving, func(doubt string) {
		m.noteEngine("engine.clock_jumped", m.ID, dropRepeats, doubt)
	})
}

// OtherLeader returns the address of the leader if that is another engine, or "".
func (m *Member) OtherLeader() string {
	id, address := m.Store.Leader()
	if id == m.ID || strings.TrimSpace(id) == "" {
		return ""
	}
	return address
}

// servers returns raft's servers as package quorum needs them.
func (m *Member) servers() []quorum.Server {
	var all []quorum.Server
	for _, s := range m.Store.Members() {
		all = append(all, quorum.Server(s))
	}
	return all
}

// isServer reports whether an engine is one of raft's servers.
func (m *Member) isServer(node string) bool {
	return slices.ContainsFunc(m.servers(), func(s quorum.Server) bool { return s.ID == node })
}

// pollUntil polls a condition until it is true or ctx ends.
func pollUntil(ctx context.Context, isDone func() bool) error {
	for !isDone() {
		if !wake.Sleep(ctx, 25*time.Millisecond) {
			return ctx.Err()
		}
	}
	return nil
}

// repeatPolicy says what becomes of an event that equals a recent one.
type repeatPolicy int

const (
	keepRepeats repeatPolicy = iota
	dropRepeats
)

// noteEngine adds an event about an engine.
func (m *Member) noteEngine(kind, id string, repeats repeatPolicy, message string) {
	m.Note(repeats == dropRepeats, &api.Event{
		Time: timestamppb.Now(), Scope: api.ScopeNode, Type: kind, Message: message,
		Node: cmp.Or(m.Store.View().Node(id).GetName(), id),
	})
}
