package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"orch/engine/api"
)

const (
	// electionTimeout is how long engines that are running may take to elect a leader.
	electionTimeout = 10 * time.Second
	// revivalTimeout is the same for engines that were just started.
	revivalTimeout = 30 * time.Second
)

// isEngine reports whether a host has an engine of a cluster, running or not.
func (s *HostState) isEngine(cluster string) bool {
	return s.Facts.isMemberOf(cluster) && s.Facts.role() == api.RoleEngine
}

// whyNoLeader returns an error if the cluster exists but has no leader.
func (r *run) whyNoLeader(ctx context.Context) error {
	runs := func(s *HostState) bool { return s.isEngine(r.id) && s.Facts.Status != nil }
	switch {
	case r.id == "":
		return nil
	case r.Join == nil && !slices.ContainsFunc(r.all, runs):
		return errors.New("none of the hosts runs an engine of their cluster")
	}
	return r.awaitLeader(ctx, electionTimeout)
}

// checkQuorum returns an error if the cluster can't be changed. If starting stopped engines may restore its quorum, it
// returns those instead. good are the hosts that may be changed.
func (r *run) checkQuorum(good []*HostState) (stopped []*HostState, err error) {
	if r.leaderless == nil {
		return nil, nil
	}
	for _, s := range good {
		if s.isEngine(r.id) && (s.Facts.Status == nil || s.isLockedOut()) {
			stopped = append(stopped, s)
		}
	}
	if len(stopped) > 0 && !isMajorityLost(r.all, r.id) {
		return stopped, nil
	}
	return nil, fmt.Errorf("nothing was changed: %w", r.noQuorum(r.leaderless))
}

// isMajorityLost reports whether so many engines are on hosts that are unreachable or have lost their data that the
// others have no majority. The list of engines comes from a running one. If none runs, it returns false, so that the
// stopped ones get a try.
func isMajorityLost(all []*HostState, cluster string) bool {
	i := slices.IndexFunc(all, func(s *HostState) bool { return s.isEngine(cluster) && s.Facts.Status != nil })
	if i < 0 {
		return false
	}
	engines := all[i].Facts.Status.Engines
	lost := 0
	for _, e := range engines {
		hasData := func(s *HostState) bool { return s.Facts.nodeID() == e.NodeId }
		isItsHost := func(s *HostState) bool { return s.Name == e.Name || isHostOf(e.Address, s.address(), s.Address) }
		// An engine that the inventory doesn't list may be fine, so it doesn't count as lost.
		if !slices.ContainsFunc(all, hasData) && slices.ContainsFunc(all, isItsHost) {
			lost++
		}
	}
	majority := len(engines)/2 + 1
	return lost > 0 && len(engines)-lost < majority
}

// isHostOf reports whether an address, host:port, has one of the hosts.
func isHostOf(address string, hosts ...string) bool {
	host, _, err := net.SplitHostPort(address)
	return err == nil && slices.Contains(hosts, host)
}

// awaitLeader waits until the cluster has a leader, or returns why it has none.
func (r *run) awaitLeader(ctx context.Context, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, min(timeout, r.Patience))
	defer cancel()
	if r.Join == nil {
		_, err := r.cluster(ctx, r.Patience)
		return err
	}
	return pollUntilNil(ctx, func() error { return checkLeader(ctx, r.Join) })
}

// checkLeader returns an error unless an engine answers that the cluster has a leader.
func checkLeader(ctx context.Context, c Cluster) error {
	info, err := c.Info(ctx)
	if err == nil && info.Leader == "" {
		return errors.New("no leader" + colon(info.Reason))
	}
	return err
}

// noQuorum adds the next step to the reason why the cluster has no leader.
func (r *run) noQuorum(why error) error {
	const majority = "bring back a majority of the engines, and with autolock, run `orch cluster unlock` on each; " +
		"if they are lost for good, run `orch cluster recover` on "
	advice := majority + "one that is left, or `orch cluster restore` if none is\n" +
		"  if the engines aren't in the inventory, use --join CONTEXT"
	for _, s := range slices.Backward(r.all) { // backward, so that the advice ends up naming the first engine
		if !s.isEngine(r.id) {
			continue
		}
		if s.Facts.Status.GetState() == api.HostLocked {
			return fmt.Errorf("%w\n  the keys of engine %s are locked: run `orch cluster unlock` there", why, s)
		}
		advice = majority + s.String()
	}
	return fmt.Errorf("%w\n  %s", why, advice)
}

// revive executes the plans of stopped engines, and returns an error unless the cluster has a leader afterwards.
func (r *run) revive(ctx context.Context, engines []*HostState, plans map[*HostState][]Op) error {
	r.say(Event{State: EventNote, Text: "The cluster has no leader, so its stopped engines are started first."})
	// No engine can be verified without a leader, and an election may need all of them. So they run at once, whatever
	// Options.Parallel says, and each waits before OpVerify until the others have started or failed.
	var starting, work sync.WaitGroup
	starting.Add(len(engines))
	elected := sync.OnceValue(func() error {
		starting.Wait()
		return r.awaitLeader(ctx, revivalTimeout)
	})
	var runs []*hostRun
	for _, s := range engines {
		started := sync.OnceFunc(starting.Done)
		h := &hostRun{run: r, HostState: s, ops: plans[s]}
		h.elected = func() error {
			started()
			return elected()
		}
		runs = append(runs, h)
		work.Go(func() {
			defer started() // also after a failure
			h.execute(ctx)
		})
	}
	work.Wait()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	err := errors.New("none of them could be started")
	if slices.ContainsFunc(runs, func(h *hostRun) bool { return h.started }) {
		err = elected()
	}
	if err != nil {
		return fmt.Errorf("only the stopped engines were changed: %w", r.noQuorum(err))
	}
	return nil
}
