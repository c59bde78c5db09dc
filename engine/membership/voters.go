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
		if !m.Serving() {
			continue // a leader only serves requests a little after its election
		}
		v := m.Store.View()
		if err := m.changeMembers(ctx, v); err != nil {
			return err
		}
		m.noteRejoined()
		if err := errors.Join(m.stepRotation(ctx), m.raiseCommandSet(ctx, v)); err != nil {
			return err
		}
	}
}

// stepRotation starts or advances a rotation of the CA.
func (m *Member) stepRotation(ctx context.Context) error {
	var ids []string
	for _, s := range m.servers() {
		ids = append(ids, s.ID)
	}
	return m.Enroll.Step(ctx, ids, time.Now())
}

// changeMembers takes the next step toward the wanted engines, if there is one.
func (m *Member) changeMembers(ctx context.Context, v state.View) error {
	announced := m.announcedWithImages(ctx) // before the lock, because it waits for other engines
	// Rejoin may expel an engine just before the lock is taken. Its outdated announcement does no harm: the engine is
	// no server any more, so this step can only add it without a vote, and the next one reads the announcements again.
	m.changing.Lock()
	defer m.changing.Unlock()
	step := quorum.Next(v.Engines(), m.servers(), announced, m.Store.Applied(), time.Now())
	if step == nil {
		return nil
	}
	m.Logger.Info("changing the engines", "action", step.Action, "node", step.ID, "address", step.Address)
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	var err error
	switch {
	case step.Action == quorum.Remove && step.ID == m.ID:
		err = m.Store.Transfer(ctx) // the next leader removes it
	case step.Action == quorum.Remove:
		err = m.Store.Remove(ctx, step.ID)
	case step.Action == quorum.Promote, step.Action == quorum.Move && step.Voter:
		err = m.Store.AddVoter(ctx, step.ID, step.Address) // for a server that it has, raft updates the address
	default: // a new engine, or one without a vote that has moved
		err = m.Store.AddNonvoter(ctx, step.ID, step.Address)
	}
	if err != nil {
		return fmt.Errorf("cannot %s engine %s: %w", step.Action, step.ID, err)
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
