package membership

import (
	"context"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/membership/enroll"
	"orch/engine/membership/fitness"
	"orch/engine/security/ca"
	"orch/engine/state"
	"orch/internal/wake"
)

// Once a second, each engine tells the leader that it is alive, where it can be reached and how much of the log it has
// applied. The leader decides from these announcements which engines get a vote. Its response has the host's membership
// (its role, the engines and the CAs) and the leader's time.

// announcement returns this engine's announcement.
func (m *Member) announcement() *api.AnnounceRequest {
	return &api.AnnounceRequest{
		NodeId: m.ID, Address: m.Address, Applied: m.Store.Applied(), CommandSet: state.CommandSet,
		Version: m.Version, Unfit: m.WhyUnfit(), CannotWrite: m.Store.CannotWrite(),
		Rejoining: m.Store.Rejoining(), Repaired: m.Store.Repaired(),
	}
}

const (
	// announceEvery is the interval between announcements.
	announceEvery = time.Second
	// retryEvery is the interval between attempts while no engine can be reached.
	retryEvery = 200 * time.Millisecond
)

// announce announces this engine to the leader until ctx ends, and stores the membership that it
// returns.
func (m *Member) announce(ctx context.Context) {
	others := &leaderClient{addresses: m.addresses, config: m.Wallet.Client(ca.ProtoHTTP)}
	defer others.disconnect()
	sender := &announcer{member: m, others: others}
	timer := time.NewTimer(0)
	defer timer.Stop()
	var (
		loggedError string // so that an error that repeats is logged once
		lastLeader  string // the address of the leader at the last announcement
	)
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		case <-m.Store.NewLeader(): // announce to it immediately
			if leader := m.OtherLeader(); leader == lastLeader || leader == "" {
				continue // there is no other engine that has yet to hear from this one
			}
		}
		lastLeader = m.OtherLeader()
		membership, err := sender.send(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			others.disconnect() // the next connection uses the current certificate
			if text := err.Error(); text != loggedError {
				m.Logger.Warn("cannot reach the leader", "error", err)
				loggedError = text
			}
			timer.Reset(retryEvery)
			continue
		}
		if membership != nil && m.Changed != nil {
			m.Changed(membership)
		}
		loggedError = ""
		timer.Reset(wake.Aligned(announceEvery))
	}
}

// announcer sends an engine's announcements.
type announcer struct {
	member     *Member
	others     *leaderClient
	clockAhead time.Duration // how far this host's clock was ahead of the leader's at the last response
}

// send sends one announcement, and returns this host's membership, or nil if that isn't known.
func (a *announcer) send(ctx context.Context) (*api.Membership, error) {
	m := a.member
	// The leader sends nothing. The loop Lead records its announcement, and its own state has the membership.
	if m.Store.Leads() {
		m.noteContact(nil)
		m.Wallet.SetLeaderTime(time.Now()) // it no longer goes by a former leader's clock
		if !m.isLoaded() {
			// The state may be from before this host's promotion. Told that it is a worker, it would delete its log.
			return nil, nil
		}
		return enroll.Membership(m.Store.View(), m.ID), nil
	}
	var watch sync.WaitGroup
	defer watch.Wait()
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	leader := m.OtherLeader()
	if leader != "" {
		// If the path to the leader breaks, the request hangs. Until the next one has gone through another engine, this
		// one would report a lost quorum, so it gives up as soon as raft does.
		watch.Go(func() {
			_ = pollUntil(ctx, func() bool { return !m.hasLeader() }) // an error means that the request has ended
			cancel()
		})
	}
	request := m.announcement()
	request.Leaderless = leader == ""
	request.ClockAhead = durationpb.New(a.clockAhead)
	sent := time.Now()
	r, err := a.others.connectTo(leader).Announce(ctx, connect.NewRequest(request))
	if err != nil {
		m.noteContact(nil)
		return nil, err
	}
	m.noteContact(r.Msg)
	if r.Msg.Now != nil { // older engines don't send it
		m.Wallet.SetLeaderTime(r.Msg.Now.AsTime()) // certificates are judged by the clock that has dated them
		// Round(0) drops the monotonic readings, as wall clocks are compared.
		a.clockAhead = fitness.Ahead(sent.Round(0), r.Msg.Now.AsTime(), time.Now().Round(0))
	}
	if m.OtherLeader() != "" { // raft knows the leader, too, so this engine can forward requests
		m.Ready()
	}
	return r.Msg.Membership, nil
}

// addresses returns the addresses of other engines, the leader's first. The data folder knows engines before the state
// is loaded, and the state may know newer ones.
func (m *Member) addresses() []string {
	var all []string
	add := func(address string) {
		if address != "" && address != m.Address && !slices.Contains(all, address) {
			all = append(all, address)
		}
	}
	add(m.OtherLeader())
	for _, p := range m.Folder.Membership().GetEngines() {
		add(p.Address)
	}
	for _, p := range enroll.Engines(m.Store.View()) {
		add(p.Address)
	}
	return all
}
