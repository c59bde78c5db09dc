package engine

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
func (e *Engine) announcement() *api.AnnounceRequest {
	return &api.AnnounceRequest{
		NodeId: e.id, Address: e.address, Applied: e.store.Applied(), CommandSet: state.CommandSet,
		Version: e.cfg.Version, Unfit: e.fitness.Why(time.Now()),
		Rejoining: e.store.Rejoining(), Repaired: e.store.Repaired(),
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
func (e *Engine) announce(ctx context.Context) {
	client := enginepool.New(e.addresses, e.cfg.Wallet.Client(ca.ProtoHTTP))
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
		case <-e.store.NewLeader(): // announce to it immediately
			if leader := e.otherLeader(); leader == informed || leader == "" {
				continue
			}
		}
		informed = e.otherLeader()
		m, err := e.announceOnce(ctx, others, &ahead)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			client.CloseIdleConnections() // the next connection uses the current certificate
			if text := err.Error(); text != logged {
				e.cfg.Logger.Warn("cannot reach the leader", "error", err)
				logged = text
			}
			again.Reset(announceAgain)
			continue
		case m != nil && e.cfg.Membership != nil:
			e.cfg.Membership(m)
		}
		logged = ""
		again.Reset(wake.Aligned(announceEvery))
	}
}

// announceOnce sends one announcement, with the clock's lead over the leader's as measured by the
// previous one, and measures it again.
func (e *Engine) announceOnce(
	ctx context.Context, others apiconnect.NodeServiceClient, ahead *time.Duration,
) (*api.Membership, error) {
	if e.store.Leads() {
		e.cfg.Wallet.SetLeaderTime(time.Now())
		if !e.isLoaded() { // an old state may have this host as a worker, which would delete its log
			return nil, nil
		}
		return enroll.Membership(e.store.View(), e.id), nil
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	a := e.announcement()
	a.ClockAhead = durationpb.New(*ahead)
	sent := time.Now()
	r, err := others.Announce(ctx, connect.NewRequest(a))
	if err != nil {
		return nil, err
	}
	if r.Msg.Now != nil { // older engines don't send it
		e.cfg.Wallet.SetLeaderTime(r.Msg.Now.AsTime())
		*ahead = fitness.Ahead(sent.Round(0), r.Msg.Now.AsTime(), time.Now().Round(0))
	}
	if e.otherLeader() != "" {
		e.isReady()
	}
	return r.Msg.Membership, nil
}

// addresses returns the addresses of other engines, the leader's first.
func (e *Engine) addresses() []string {
	var all []string
	add := func(address string) {
		if address != "" && address != e.address && !slices.Contains(all, address) {
			all = append(all, address)
		}
	}
	add(e.otherLeader())
	for _, p := range e.cfg.Folder.Membership().GetEngines() {
		add(p.Address)
	}
	for _, p := range enroll.Engines(e.store.View()) {
		add(p.Address)
	}
	return all
}
