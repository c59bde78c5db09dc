package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/loop"
	"orch/engine/membership/enroll"
	"orch/engine/membership/quorum"
	"orch/engine/security/ca"
	"orch/engine/state"
	"orch/internal/wake"
)

// servers returns raft's servers as package quorum needs them.
func (e *Engine) servers() []quorum.Server {
	var all []quorum.Server
	for _, m := range e.store.Members() {
		all = append(all, quorum.Server{ID: m.ID, Address: m.Address, Voter: m.Voter})
	}
	return all
}

// enrollThrough returns a server for nodes that makes its changes in a store.
func (e *Engine) enrollThrough(store enroll.Store) *enroll.Server {
	return &enroll.Server{
		Store: store, Key: e.key, Announced: e.noteAnnouncement, MayLeave: e.mayLeaveWithImages, Gone: e.gone,
	}
}

// MayLeave implements clusterapi.Engines. It returns an error if the other engines would have no quorum
// without a node. A new leader first waits a moment for their announcements. If the node is the leader itself, it
// hands over while it is still an engine, as the election may need its vote, and the error says to ask its successor.
func (e *Engine) MayLeave(node string) (err error) {
	_ = until(context.Background(), func() bool {
		err = quorum.Removal(node, e.store.View().Nodes(), e.servers(), e.announcements.forQuorum(), time.Now())
		return err == nil || !e.announcements.young()
	})
	if err == nil && node == e.id {
		e.HandOver()
		return errHandingOver{}
	}
	return err
}

// errHandingOver has the request repeated.
type errHandingOver struct{}

func (errHandingOver) Error() string {
	return "another engine has to become the leader first: try again"
}
func (errHandingOver) Again() bool { return true }

// goneWithin is the time limit for removing an engine from raft's servers.
const goneWithin = 10 * time.Second

// gone returns once an engine is no longer one of raft's servers.
func (e *Engine) gone(ctx context.Context, node string) error {
	ctx, cancel := context.WithTimeout(ctx, goneWithin)
	defer cancel()
	return until(ctx, func() bool { return !e.serves(node) })
}

// forgottenAfter is the time without contact to a leader after which a demoted engine was removed from
// raft's servers without noticing: a leader contacts its servers far more often.
const forgottenAfter = 5 * time.Second

// Retire hands over the leadership of a demoted or removed engine and returns once the engine has no vote any more,
// or when ctx ends. Until then the others may need its vote to commit its removal.
func (e *Engine) Retire(ctx context.Context) {
	e.HandOver()
	heard := time.Now()
	_ = until(ctx, func() bool {
		if id, _ := e.store.Leader(); id != "" {
			heard = time.Now()
		}
		return !e.serves(e.id) || time.Since(heard) > forgottenAfter
	})
}

// serves reports whether an engine is one of raft's servers.
func (e *Engine) serves(node string) bool {
	return slices.ContainsFunc(e.servers(), func(s quorum.Server) bool { return s.ID == node })
}

// until polls a condition until it is true or ctx ends.
func until(ctx context.Context, is func() bool) error {
	tick := time.NewTicker(25 * time.Millisecond)
	defer tick.Stop()
	for !is() {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
	}
	return nil
}

// stalledAfter is how long a new leader may commit nothing before requests stop waiting for it.
const stalledAfter = 5 * time.Second

func (e *Engine) isStalled() bool { return e.store.Stalled() >= stalledAfter }

func (e *Engine) whyNoLeader() string {
	if e.isStalled() {
		return "the new leader has not been able to commit anything yet: `orch doctor`"
	}
	return "no leader: " + e.whyNoQuorum()
}

func (e *Engine) whyNoQuorum() string {
	return quorum.Reach(e.servers(), e.announcements.forQuorum(), time.Now())
}

// condition adds to a response what only this engine knows: why it can't commit, and whether it believes its clock.
func (e *Engine) condition(info *api.InfoResponse) {
	if info.ClockDoubt = e.clock.doubt(); info.Leader == "" {
		info.Reason = e.whyNoQuorum()
	}
	if d := e.store.Stalled(); d > 0 {
		info.CommitStall = durationpb.New(d)
	}
}

// membersEvery is the interval at which the leader compares raft's servers with the wanted engines. Once the
// log hasn't grown for idleAfter, it is announceEvery.
const membersEvery, idleAfter = 250 * time.Millisecond, 10 * time.Second

// members adjusts raft's servers to the wanted engines, one step at a time, and advances a rotation
// of the CA and the cluster's command set.
func (e *Engine) members(ctx context.Context, r *loop.Run) error {
	applied, grown := e.store.Applied(), time.Now()
	for {
		if now := e.store.Applied(); now != applied {
			applied, grown = now, time.Now()
		}
		pause := membersEvery
		if time.Since(grown) > idleAfter {
			pause = wake.Aligned(announceEvery)
		}
		if !r.Sleep(ctx, pause) {
			return nil
		}
		e.noteAnnouncement(e.announcement())
		if !e.serving.Load() {
			continue
		}
		v := e.store.View()
		if err := e.changeMembers(ctx, v); err != nil {
			return err
		}
		e.noteRejoined()
		if err := errors.Join(e.enroll.Step(ctx), e.raise(ctx, v)); err != nil {
			return err
		}
	}
}

// changeMembers takes the next step toward the wanted engines, if there is one.
func (e *Engine) changeMembers(ctx context.Context, v state.View) error {
	announced := e.announcedWithImages(ctx)
	e.changing.Lock()
	defer e.changing.Unlock()
	s := quorum.Next(v.Engines(), e.servers(), announced, e.store.Applied(), time.Now())
	if s == nil {
		return nil
	}
	e.cfg.Logger.Info("changing the engines", "action", s.Action, "node", s.ID, "address", s.Address)
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	var err error
	switch {
	case s.Action == quorum.Remove && s.ID == e.id:
		err = e.store.Transfer(ctx) // the next leader removes it
	case s.Action == quorum.Remove:
		err = e.store.Remove(ctx, s.ID)
	case s.Action == quorum.Promote, s.Action == quorum.Move && s.Voter:
		err = e.store.AddVoter(ctx, s.ID, s.Address)
	default:
		err = e.store.AddNonvoter(ctx, s.ID, s.Address)
	}
	if err != nil {
		return fmt.Errorf("cannot %s engine %s: %w", s.Action, s.ID, err)
	}
	return nil
}

// raise sets the cluster's command set to the newest one that all engines support.
func (e *Engine) raise(ctx context.Context, v state.View) error {
	set := uint32(state.CommandSet)
	for _, s := range e.servers() {
		a := e.announcements.get(s.ID)
		if a == nil {
			return nil
		}
		set = min(set, a.CommandSet)
	}
	if c := v.Cluster(); c == nil || c.Version >= set {
		return nil
	}
	_, err := e.store.Propose(ctx, &api.Command{
		Time: timestamppb.Now(), Version: 1, Kind: &api.Command_SetCluster{SetCluster: &api.SetCluster{Version: set}},
	})
	return err
}

// Engines implements clusterapi.Engines. It returns the engines' status as the leader knows it.
func (e *Engine) Engines() []*api.EngineStatus {
	v := e.store.View()
	leader, _ := e.store.Leader()
	byID := map[string]*api.EngineStatus{}
	var all []*api.EngineStatus
	for _, n := range v.Nodes() {
		if n.Role == string(ca.Engine) {
			s := &api.EngineStatus{
				NodeId: n.Id, Name: n.Name, Address: n.EngineAddress, State: api.EngineJoining,
				Reason: "it has not announced itself yet",
			}
			byID[n.Id] = s
			all = append(all, s)
		}
	}
	for _, m := range e.store.Members() {
		s := byID[m.ID]
		if s == nil {
			s = &api.EngineStatus{NodeId: m.ID, Address: m.Address, Reason: "it is leaving"}
			all = append(all, s)
		}
		if m.Voter {
			s.State, s.Reason = api.EngineVoter, ""
		} else {
			s.Reason = "it is catching up with the log"
			if len(v.Images()) > 0 {
				s.Reason += " and the images"
			}
		}
		if m.ID == leader {
			s.State = api.EngineLeader
		}
	}
	slices.SortFunc(all, func(a, b *api.EngineStatus) int { return cmp.Compare(a.Name, b.Name) })
	unfit := e.Unfit()
	for _, s := range all {
		s.Reason = cmp.Or(unfit[s.NodeId], s.Reason)
		e.describeDamage(s)
	}
	if !e.serving.Load() {
		return all
	}
	for _, s := range all {
		a := e.announcements.get(s.NodeId)
		if a != nil {
			s.Applied, s.Version, s.Heard = a.Applied, a.Version, timestamppb.New(a.at)
		}
		if s.State == api.EngineVoter && !e.announcements.fresh(s.NodeId) {
			s.State, s.Reason = api.EngineUnreachable, "no recent announcement"
		}
	}
	return all
}
