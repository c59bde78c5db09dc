package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// Upgrade replaces the binary and the service of a running cluster's hosts:
// workers Parallel at a time, then engines one by one, the leader last. Each
// engine must be up again, with all of the log, before the next one restarts;
// the first failure ends the upgrade. It starts only if every engine is up,
// and if no binary is too old for the cluster.
func Upgrade(ctx context.Context, o Options) (*Result, error) {
	r, err := newRun(&o)
	if err != nil {
		return nil, err
	}
	defer r.disconnect()
	if err := r.probeAll(ctx); err != nil {
		return nil, err
	}
	r.id, r.Cluster = clusterOf(r.all)
	if err := r.checkUpgradable(); err != nil {
		return nil, err
	}
	leader, err := r.awaitHealthyCluster(ctx)
	if err != nil {
		return nil, err
	}
	if err := r.refuseDowngrade(ctx, r.all); err != nil {
		return nil, fmt.Errorf("nothing was upgraded: %w", err)
	}

	result := &Result{Cluster: r.Cluster}
	batches := batches(r.all, leader)
	plans := map[*HostState][]Op{}
	for _, s := range slices.Concat(batches...) {
		plans[s] = upgradePlan(s, r.Options)
		result.Plans = append(result.Plans, HostPlan{s.Name, s.Role, plans[s]})
	}
	if o.DryRun {
		return result, nil
	}

	for _, batch := range batches {
		// The cluster may have raised its command set meanwhile, if the last older engine was just upgraded.
		if err := r.refuseDowngrade(ctx, batch); err != nil {
			return result, fmt.Errorf("the upgrade stopped: %w", err)
		}
		each(ctx, o.Parallel, batch, func(s *HostState) { r.upgradeHost(ctx, s, plans[s]) })
		result.Changed += r.countChanged(batch, plans)
		result.Failed = r.failures()
		if len(result.Failed) > 0 {
			return result, fmt.Errorf("the upgrade stopped at %s; the hosts after it are unchanged: "+
				"fix it and run this again", result.Failed[0])
		}
		if ctx.Err() != nil {
			return result, ctx.Err()
		}
	}
	return result, nil
}

// checkUpgradable returns an error that lists the hosts that can't be upgraded. The others get the role that they have
// in the cluster, because an upgrade ignores the inventory's roles.
func (r *run) checkUpgradable() error {
	var broken []string
	for _, s := range r.all {
		switch {
		case s.Err != nil:
			broken = append(broken, s.String()+": "+s.Err.Error())
		case s.Facts.Status == nil:
			reason := "no orch runs on it: orch bootstrap installs or repairs it"
			if err := s.Facts.checkDataDir(r.Options); err != nil {
				reason = err.Error()
			}
			broken = append(broken, s.String()+": "+reason)
		case r.Binaries[s.Facts.Arch] == nil:
			text, fix := r.noBinary(s.Facts.Arch)
			broken = append(broken, fmt.Sprintf("%s: %s: %s", s, text, fix))
		default:
			s.Role = s.Facts.role()
		}
	}
	if len(broken) == 0 {
		return nil
	}
	err := fmt.Errorf("nothing was upgraded:\n  %s", strings.Join(broken, "\n  "))
	if isMajorityLost(r.all, r.id) {
		return r.noQuorum(err)
	}
	return err
}

// awaitHealthyCluster waits until every engine is up, and returns the id of the leader.
func (r *run) awaitHealthyCluster(ctx context.Context) (leader string, err error) {
	r.client = r.Join // if that is nil, awaitLeader connects through one of the hosts
	if err := r.awaitLeader(ctx, electionTimeout); err != nil {
		if slices.ContainsFunc(r.all, func(s *HostState) bool { return s.isEngine(r.id) && s.isLockedOut() }) {
			return "", errors.New("nothing was upgraded: the engines' certificates have expired, and their version " +
				"of orch can't elect a leader with those\n  `orch bootstrap` with these hosts upgrades them together")
		}
		if ctx.Err() != nil {
			return "", ctx.Err()
		}
		return "", fmt.Errorf("nothing was upgraded: %w", r.noQuorum(err))
	}
	info, err := r.waitForEngines(ctx, r.client)
	if err != nil {
		return "", fmt.Errorf("nothing was upgraded: %w", err)
	}
	return info.Leader, nil
}

// upgradePlan returns the steps of a bootstrap that concern the binary and the service.
func upgradePlan(s *HostState, o *Options) (ops []Op) {
	for _, op := range plan(s, o, false, nil) {
		if slices.Contains([]string{OpUpload, OpService, OpRestart, OpVerify}, op.Kind) {
			ops = append(ops, op)
		}
	}
	return ops
}

// upgradeHost executes the plan of a host, and waits until its engine, if it has one, has caught up.
func (r *run) upgradeHost(ctx context.Context, s *HostState, ops []Op) {
	r.executeOn(ctx, s, ops)
	hasRestartedEngine := len(ops) > 0 && s.Role == api.RoleEngine
	if !hasRestartedEngine || len(r.failures()) > 0 {
		return
	}
	if err := r.waitForLog(ctx, s); err != nil {
		r.fail(s.Host, err)
		r.say(Event{Host: s.Name, Op: OpCatchUp, State: EventFailed, Text: err.Error()})
	}
}

// enginesTimeout is how long an engine that has just restarted may take to
// connect to the others.
const enginesTimeout = 10 * time.Second

// waitForEngines waits until every engine is up.
func (r *run) waitForEngines(ctx context.Context, c Cluster) (info *api.InfoResponse, err error) {
	parent := ctx
	ctx, cancel := context.WithTimeout(ctx, enginesTimeout)
	defer cancel()
	err = pollUntilNil(ctx, func() (err error) {
		if info, err = c.Info(ctx); err != nil {
			return err
		}
		return checkEngines(info)
	})
	if err != nil && parent.Err() != nil {
		return nil, parent.Err()
	}
	return info, err
}

// checkEngines returns why no engine can restart now, or nil.
func checkEngines(info *api.InfoResponse) error {
	if info.CutOff {
		return errors.New(info.Reason)
	}
	if info.Leader == "" {
		return fmt.Errorf("the cluster has no leader%s", colon(info.Reason))
	}
	for _, e := range info.Engines {
		if e.State != api.EngineLeader && e.State != api.EngineVoter {
			return fmt.Errorf("engine %s is %s%s: every engine must be up, since they restart one by one",
				e.Name, e.State, colon(e.Reason))
		}
		if e.CannotWrite {
			return fmt.Errorf("engine %s can't write to its log, so it can't stand in for one that restarts: "+
				"`orch doctor` says how to fix that", e.Name)
		}
	}
	return nil
}

// batches returns the workers, which are upgraded together, then each engine, the
// leader last.
func batches(all []*HostState, leader string) [][]*HostState {
	var workers, engines, last []*HostState
	for _, s := range all {
		switch _, id, role := s.Facts.member(); {
		case role != api.RoleEngine:
			workers = append(workers, s)
		case id == leader:
			last = append(last, s)
		default:
			engines = append(engines, s)
		}
	}
	var ordered [][]*HostState
	if len(workers) > 0 {
		ordered = append(ordered, workers)
	}
	for _, e := range append(engines, last...) {
		ordered = append(ordered, []*HostState{e})
	}
	return ordered
}

// waitForLog waits until every engine is a voter, and the host's has all entries that
// the log has now.
func (r *run) waitForLog(ctx context.Context, s *HostState) error {
	parent := ctx
	ctx, cancel := context.WithTimeout(ctx, r.Patience)
	defer cancel()
	progress := &catchUp{host: s}
	err := pollUntilNil(ctx, func() error { return r.checkCaughtUp(ctx, progress) })
	if err == nil {
		return nil
	}
	if parent.Err() != nil {
		return parent.Err()
	}
	return fmt.Errorf("it has not caught up after %s: %w", r.Patience, err)
}

// catchUp holds what the leader first reported after an engine's restart. Later reports are compared with it.
type catchUp struct {
	host       *HostState
	goal       uint64                 // the index to reach; it is set once, or a busy cluster would keep moving it
	firstHeard *timestamppb.Timestamp // when the leader had last heard from the engine
}

// checkCaughtUp asks the cluster once, and returns why the next engine can't restart yet, or nil.
func (r *run) checkCaughtUp(ctx context.Context, p *catchUp) error {
	c, err := r.cluster(ctx, r.Patience)
	if err != nil {
		return err
	}
	info, err := c.Info(ctx)
	if err != nil {
		return err
	}
	if p.goal == 0 {
		p.goal = info.AppliedIndex
	}
	if err := checkEngines(info); err != nil {
		return err
	}
	for _, e := range info.Engines {
		// After checkEngines, an engine that isn't a voter is the leader, which has the whole log.
		if e.NodeId != p.host.Facts.nodeID() || e.State != api.EngineVoter {
			continue
		}
		// What the leader reports first may be from before the restart, so it has to hear from the engine again.
		if p.firstHeard == nil {
			p.firstHeard = e.Heard
		}
		mayBeStale := p.firstHeard != nil && !e.Heard.AsTime().After(p.firstHeard.AsTime())
		if e.Applied < p.goal || mayBeStale {
			return fmt.Errorf("engine %s has %d of %d entries of the log", p.host, e.Applied, p.goal)
		}
	}
	return nil
}
