package membership

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/loop"
	"orch/engine/membership/quorum"
	"orch/engine/state"
	"orch/internal/wake"
)

// MayLeave implements clusterapi.Engines. It returns an error if the other engines would have no quorum
// without a node. A new leader first waits a moment for their announcements. If the node is the leader itself, it
// hands over while it is still an engine, as the election may need its vote, and the error says to ask its successor.
func (m *Member) MayLeave(node string) (err error) {
	// This ends once the leader is no longer new, so it needs no deadline, and can't fail.
	_ = pollUntil(context.Background(), func() bool {
		err = quorum.Removal(node, m.Store.View().Nodes(), m.servers(), m.announcements.forQuorum(), time.Now())
		return err == nil || !m.announcements.isLeaderNew()
	})
	if err == nil && node == m.ID {
		m.HandOver()
		return errHandingOver{}
	}
	return err
}

// errHandingOver has the request repeated.
type errHandingOver struct{}

func (errHandingOver) Error() string {
	return "another engine has to become the leader first: try again"
}

// Again tells enroll.Refusal that nothing was changed, so that the client retries.
func (errHandingOver) Again() bool { return true }

// goneTimeout is the time limit for removing an engine from raft's servers.
const goneTimeout = 10 * time.Second

// Gone returns once an engine is no longer one of raft's servers.
func (m *Member) Gone(ctx context.Context, node string) error {
	ctx, cancel := context.WithTimeout(ctx, goneTimeout)
	defer cancel()
	return pollUntil(ctx, func() bool { return !m.isServer(node) })
}

// forgottenAfter is the time without contact to a leader after which a demoted engine was removed from
// raft's servers without noticing: a leader contacts its servers far more often.
const forgottenAfter = 5 * time.Second

// Retire hands over the leadership of a demoted or removed engine and returns once the engine has no vote any more,
// or when ctx ends. Until then the others may need its vote to commit its removal.
func (m *Member) Retire(ctx context.Context) {
	m.HandOver()
	heard := time.Now()
	_ = pollUntil(ctx, func() bool {
		if id, _ := m.Store.Leader(); id != "" {
			heard = time.Now()
		}
		return !m.isServer(m.ID) || time.Since(heard) > forgottenAfter
	})
}

// membersEvery is the interval at which the leader compares raft's servers with the wanted engines. Once the
// log hasn't grown for idleAfter, it is announceEvery.
const membersEvery, idleAfter = 250 * time.Millisecond, 10 * time.Second

// Lead is the loop that adjusts raft's servers to the wanted engines, one step at a time, and advances a rotation
// of the CA and the cluster's command set.
func (m *Member) Lead(ctx context.Context, r *loop.Run) error {
	applied, grownAt := m.Store.Applied(), time.Now()
	for {
		if index := m.Store.Applied(); index != applied {
			applied, grownAt = index, time.Now()
		}
		pause := membersEvery
		if time.Since(grownAt) > idleAfter {
			pause = wake.Aligned(announceEvery)
		}
		if !r.Sleep(ctx, pause) {
			return nil
		}
		m.NoteAnnouncement(m.announcement()) // the leader sends none, but counts like any other engine
		if !m.Serving() {                    // a leader only serves requests a little after its election
			continue
		}
		v := m.Store.View()
		if err := m.changeMembers(ctx, v); err != nil {
			return err
		}
		m.noteRejoined() // adds an event for each engine that votes again after its log was damaged
		if err := errors.Join(m.Enroll.Step(ctx), m.raiseCommandSet(ctx, v)); err != nil {
			return err
		}
	}
}

// changeMembers takes the next step toward the wanted engines, if there is one.
func (m *Member) changeMembers(ctx context.Context, v state.View) error {
	announced := m.announcedWithImages(ctx) // before the lock, because it waits for other engines
	// If Rejoin expels an engine just before the lock is taken, its outdated announcement can only add it without a
	// vote.
	m.changing.Lock()
	defer m.changing.Unlock()
	s := quorum.Next(v.Engines(), m.servers(), announced, m.Store.Applied(), time.Now())
	if s == nil {
		return nil
	}
	m.Logger.Info("changing the engines", "action", s.Action, "node", s.ID, "address", s.Address)
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	var err error
	switch {
	case s.Action == quorum.Remove && s.ID == m.ID:
		err = m.Store.Transfer(ctx) // the next leader removes it
	case s.Action == quorum.Remove:
		err = m.Store.Remove(ctx, s.ID)
	case s.Action == quorum.Promote, s.Action == quorum.Move && s.Voter:
		err = m.Store.AddVoter(ctx, s.ID, s.Address) // for a server that it has, raft updates the address
	default: // a new engine, or one without a vote that has moved
		err = m.Store.AddNonvoter(ctx, s.ID, s.Address)
	}
	if err != nil {
		return fmt.Errorf("cannot %s engine %s: %w", s.Action, s.ID, err)
	}
	return nil
}

// raiseCommandSet sets the cluster's command set to the newest one that all engines support. The command set limits
// which entries may be written to the log, so new features turn on after the last engine's upgrade.
func (m *Member) raiseCommandSet(ctx context.Context, v state.View) error {
	set := uint32(state.CommandSet)
	for _, s := range m.servers() {
		a := m.announcements.get(s.ID)
		if a == nil {
			return nil // it may run an older orch
		}
		set = min(set, a.CommandSet)
	}
	if c := v.Cluster(); c == nil || c.Version >= set {
		return nil
	}
	_, err := m.Store.Propose(ctx, &api.Command{
		Time: timestamppb.Now(), Kind: &api.Command_SetCluster{SetCluster: &api.SetCluster{Version: set}},
	})
	return err
}

// announcedWithImages returns the engines' announcements, and marks those that must copy layers before they may vote.
func (m *Member) announcedWithImages(ctx context.Context) map[string]quorum.Announcement {
	lacksImages := map[string]bool{}
	for _, s := range m.servers() {
		if s.Voter {
			continue
		}
		// A silent engine isn't asked, and counts as lacking them.
		lacksImages[s.ID] = !m.announcements.isPresumedUp(s.ID) || m.LacksImages(ctx, s.ID)
	}
	announced := m.announcements.forQuorum()
	for id, a := range announced {
		a.LacksImages = lacksImages[id]
		announced[id] = a
	}
	return announced
}
