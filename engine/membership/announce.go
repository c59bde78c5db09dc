package membership

import (
	"context"
	"slices"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/membership/enginepool"
	"orch/engine/membership/enroll"
	"orch/engine/membership/fitness"
	"orch/engine/security/ca"
	"orch/engine/state"
	"orch/internal/wake"
)

// announcement returns this engine's announcement.
func (m *Member) announcement() *api.AnnounceRequest {
	return &api.AnnounceRequest{
		NodeId: m.ID, Address: m.Address, Applied: m.Store.Applied(), CommandSet: state.CommandSet,
		Version: m.Version, Unfit: m.WhyUnfit(),
		Rejoining: m.Store.Rejoining(), Repaired: m.Store.Repaired(),
	}
}

const (
	// announceEvery is the interval between announcements.
	announceEvery = time.Second
	// announceAgain is the interval between attempts while no engine can be reached.
	announceAgain = 200 * time.Millisecond
)

// announce announces this engine to the leader until ctx ends, and stores the membership that it
// returns.
func (m *Member) announce(ctx context.Context) {
	client := enginepool.New(m.addresses, m.Wallet.Client(ca.ProtoHTTP))
	defer client.CloseIdleConnections()
	others := apiconnect.NewNodeServiceClient(client, enginepool.URL, connect.WithGRPC())
	again := time.NewTimer(0)
	defer again.Stop()
	logged, informed := "", "" // the last error, and the leader that the last announcement went to
	ahead := time.Duration(0)  // of the leader's clock
	for {
		select {
		case <-ctx.Done():
			return
		case <-again.C:
		case <-m.Store.NewLeader(): // announce to it immediately
			if leader := m.OtherLeader(); leader == informed || leader == "" {
				continue
			}
		}
		informed = m.OtherLeader()
		own, err := m.announceOnce(ctx, others, &ahead)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			client.CloseIdleConnections() // the next connection uses the current certificate
			if text := err.Error(); text != logged {
				m.Logger.Warn("cannot reach the leader", "error", err)
				logged = text
			}
			again.Reset(announceAgain)
			continue
		case own != nil && m.Changed != nil:
			m.Changed(own)
		}
		logged = ""
		again.Reset(wake.Aligned(announceEvery))
	}
}

// announceOnce sends one announcement, with the clock's lead over the leader's as measured by the
// previous one, and measures it again.
func (m *Member) announceOnce(
	ctx context.Context, others apiconnect.NodeServiceClient, ahead *time.Duration,
) (*api.Membership, error) {
	if m.Store.Leads() {
		m.Wallet.SetLeaderTime(time.Now())
		if !m.isLoaded() { // an old state may have this host as a worker, which would delete its log
			return nil, nil
		}
		return enroll.Membership(m.Store.View(), m.ID), nil
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	a := m.announcement()
	a.ClockAhead = durationpb.New(*ahead)
	sent := time.Now()
	r, err := others.Announce(ctx, connect.NewRequest(a))
	if err != nil {
		return nil, err
	}
	if r.Msg.Now != nil { // older engines don't send it
		m.Wallet.SetLeaderTime(r.Msg.Now.AsTime())
		*ahead = fitness.Ahead(sent.Round(0), r.Msg.Now.AsTime(), time.Now().Round(0))
	}
	if m.OtherLeader() != "" {
		m.Ready()
	}
	return r.Msg.Membership, nil
}

// addresses returns the addresses of other engines, the leader's first.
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
